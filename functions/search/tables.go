package search

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.AccessTables
	store.MeshTables
	store.AlertTables
	store.ListTables
	store.IndicatorTables
	store.PolicyTables
	store.QueryTables
	store.CaseTables
	store.RuleTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.AccessTables, st.MeshTables, st.AlertTables, st.ListTables, st.IndicatorTables, st.PolicyTables,
		st.QueryTables, st.CaseTables, st.RuleTables,
	}
}
