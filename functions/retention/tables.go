package retention

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.AccessTables
	store.OutboxTables
	store.MeshTables
	store.AlertTables
	store.LogTables
	store.DeliveryTables
	store.CaseTables
	store.FunctionTables
	store.IndicatorTables
	store.LogSyncTables
	store.UpkeepTables
	store.SourceTables
}

func tablesOf(st *store.Store) tables {
	return tables{
		st.AccessTables, st.OutboxTables, st.MeshTables, st.AlertTables, st.LogTables, st.DeliveryTables, st.CaseTables,
		st.FunctionTables, st.IndicatorTables, st.LogSyncTables, st.UpkeepTables, st.SourceTables,
	}
}
