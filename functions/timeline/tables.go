package timeline

import "github.com/auroramesh/auroramesh/shared/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.AlertTables
	store.LogTables
	store.CaseTables
	store.UpkeepTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.AlertTables, st.LogTables, st.CaseTables, st.UpkeepTables}
}
