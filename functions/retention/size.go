package retention

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/metric"
)

// countInterval is the time for which the numbers of rows are cached, because counting reads a whole index.
const countInterval = 5 * time.Minute

// sizeMetrics returns a collector of the sizes of the data that can grow without a limit.
func sizeMetrics(st tables, now func() time.Time) prometheus.Collector {
	const rowsName, bytesName = "aurora_stored_rows", "aurora_stored_file_bytes"
	var (
		mu        sync.Mutex
		rows      map[string]int64
		countedAt time.Time
	)
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		mu.Lock()
		defer mu.Unlock()
		if now().Sub(countedAt).Abs() > countInterval {
			counted, err := st.CountRows(ctx)
			if err != nil {
				return err
			}
			rows, countedAt = counted, now()
		}
		size, err := st.FileBytes(ctx)
		if err != nil {
			return err
		}
		put(bytesName, float64(size))
		for table, n := range rows {
			put(rowsName, float64(n), table)
		}
		return nil
	}, metric.Figure{
		Name: rowsName, Labels: []string{"table"},
		Help: "Rows in each table that can grow without a limit, counted every five minutes.",
	}, metric.Figure{Name: bytesName, Help: "Size of the attached files and policy files at this site."})
}
