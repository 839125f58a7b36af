package peeradmit

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.DeliveryTables
	store.PolicyTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.DeliveryTables, st.PolicyTables}
}
