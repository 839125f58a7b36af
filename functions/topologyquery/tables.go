package topologyquery

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.UpkeepTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.MeshTables, st.UpkeepTables}
}
