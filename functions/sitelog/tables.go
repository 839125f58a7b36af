package sitelog

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.LogTables
	store.CaseTables
	store.PolicyTables
	store.AudienceTables
	store.LogSyncTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.LogTables, st.CaseTables, st.PolicyTables, st.AudienceTables, st.LogSyncTables}
}
