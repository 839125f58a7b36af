package ledger

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.OutboxTables
	store.MeshTables
	store.AlertTables
	store.DeliveryTables
	store.PolicyTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.OutboxTables, st.MeshTables, st.AlertTables, st.DeliveryTables, st.PolicyTables}
}
