package access

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.AccessTables
	store.UpkeepTables
}

func tablesOf(st *store.Store) tables { return tables{st.AccessTables, st.UpkeepTables} }
