package alertrelay

import "github.com/auroramesh/auroramesh/internal/store"

// tables are the parts of the store that this function uses.
type tables struct {
	store.OutboxTables
	store.AlertTables
	store.PolicyTables
	store.RecoveryTables
}

func tablesOf(st *store.Store) tables {
	return tables{st.OutboxTables, st.AlertTables, st.PolicyTables, st.RecoveryTables}
}
