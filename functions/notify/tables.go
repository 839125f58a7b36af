package notify

import (
	"github.com/auroramesh/auroramesh/functions/internal/sighting"
	"github.com/auroramesh/auroramesh/internal/store"
)

// tables are the parts of the store that this function uses.
type tables struct {
	store.FunctionTables
	store.ListTables
	store.LogTables
	store.MeshTables
	store.NotifyTables
	store.QueryTables
	store.RuleTables

	sightings sighting.Labeler
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.FunctionTables, st.ListTables, st.LogTables, st.MeshTables, st.NotifyTables, st.QueryTables, st.RuleTables,
		sighting.NewLabeler(st),
	}
}
