package invoke

import (
	"github.com/auroramesh/auroramesh/functions/internal/sighting"
	"github.com/auroramesh/auroramesh/internal/store"
)

// tables are the parts of the store that this function uses.
type tables struct {
	store.AlertTables
	store.CaseTables
	store.FunctionTables
	store.IntakeTables
	store.LogTables
	store.MeshTables
	store.QueryTables

	sightings sighting.Labeler
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.AlertTables, st.CaseTables, st.FunctionTables, st.IntakeTables, st.LogTables, st.MeshTables, st.QueryTables,
		sighting.NewLabeler(st),
	}
}
