package alertintake

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.AlertTables
	store.PolicyTables
	store.IntakeTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.AlertTables, st.PolicyTables, st.IntakeTables}
}
