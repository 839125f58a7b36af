package reconcile

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.RestrictionTables
	store.OutboxTables
	store.MeshTables
	store.AlertTables
	store.DeliveryTables
	store.PolicyTables
	store.AudienceTables
	store.IntakeTables
	store.LogTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.RestrictionTables, st.OutboxTables, st.MeshTables, st.AlertTables, st.DeliveryTables, st.PolicyTables,
		st.AudienceTables, st.IntakeTables, st.LogTables,
	}
}
