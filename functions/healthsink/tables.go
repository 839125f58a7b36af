package healthsink

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.LogTables
	store.AudienceTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.LogTables, st.AudienceTables}
}
