package alertquery

import (
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// tables are the parts of the store that this function uses.
type tables struct {
	store.AlertTables
	store.FunctionTables
	store.ListTables
	store.LogTables
	store.QueryTables
	store.RuleTables
	store.UpkeepTables
}

func tablesOf(st *store.Store, own federation.SiteID) tables {
	lists := st.ListsOf(querydb.Selection{Own: own, Time: queryTime})
	return tables{st.AlertTables, st.FunctionTables, lists, st.LogTables, st.QueryTables, st.RuleTables, st.UpkeepTables}
}
