package deliverywatch

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.DeliveryTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.DeliveryTables}
}
