package sharing

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.RestrictionTables
	store.MeshTables
	store.MuteTables
	store.PolicyTables
	store.AudienceTables
	store.ListTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.RestrictionTables, st.MeshTables, st.MuteTables, st.PolicyTables, st.AudienceTables, st.ListTables,
	}
}
