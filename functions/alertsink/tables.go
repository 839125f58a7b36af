package alertsink

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.Database
	store.MeshTables
	store.AlertTables
	store.DeliveryTables
	store.PolicyTables
	store.AudienceTables
	store.IntakeTables
	store.RecoveryTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.Database, st.MeshTables, st.AlertTables, st.DeliveryTables, st.PolicyTables, st.AudienceTables,
		st.IntakeTables, st.RecoveryTables,
	}
}
