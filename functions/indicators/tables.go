package indicators

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.ListTables
	store.LogTables
	store.IndicatorTables
	store.PolicyTables
	store.CaseTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.ListTables, st.LogTables, st.IndicatorTables, st.PolicyTables, st.CaseTables,
	}
}
