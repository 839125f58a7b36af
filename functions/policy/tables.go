package policy

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.AccessTables
	store.MeshTables
	store.LogTables
	store.MuteTables
	store.PolicyTables
	store.ListTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.AccessTables, st.MeshTables, st.LogTables, st.MuteTables, st.PolicyTables, st.ListTables}
}
