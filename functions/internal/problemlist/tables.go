package problemlist

import "github.com/auroramesh/auroramesh/shared/store"

// tables are the parts of the store that the checks use.
type tables struct {
	store.Database
	store.FunctionTables
	store.MeshTables
	store.OutboxTables
	store.RestrictionTables
	store.RuleTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.Database, st.FunctionTables, st.MeshTables, st.OutboxTables, st.RestrictionTables, st.RuleTables}
}
