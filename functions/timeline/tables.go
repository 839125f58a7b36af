package timeline

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.MeshTables
	store.AlertTables
	store.LogTables
	store.CaseTables
	store.UpkeepTables
	store.OutboxTables
	store.RestrictionTables
	store.ListTables
	store.IndicatorTables
	store.AccessTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.MeshTables, st.AlertTables, st.LogTables, st.CaseTables, st.UpkeepTables, st.OutboxTables,
		st.RestrictionTables, st.ListTables, st.IndicatorTables, st.AccessTables,
	}
}
