package bench

import (
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// BenchmarkRows measures the processor time that [ingest] needs for its rows alone: a thousand alerts per transaction,
// with and without the marks by which a search finds IOCs and techniques.
func BenchmarkRows(b *testing.B) {
	bed := newTestbed(b, Options{})
	err := bed.startPostgres(b.Context())
	skipWithoutPostgres(b, err)
	if err != nil {
		b.Fatal(err)
	}
	for name, marked := range map[string]bool{"marked": true, "unmarked": false} {
		b.Run(name, func(b *testing.B) {
			dsn, err := bed.createDatabase(b.Context(), name)
			if err != nil {
				b.Fatal(err)
			}
			st, err := store.Open(b.Context(), dsn)
			if err != nil {
				b.Fatal(err)
			}
			defer func() {
				if err := st.Close(); err != nil {
					b.Error(err)
				}
			}()
			now, rows, used := time.Now(), make([]federation.Alert, copyBatchSize), time.Duration(0)
			for b.Loop() {
				b.StopTimer()
				for i := range rows {
					rows[i] = sharedAlert(primary, now).Received(uuid.NewV7().String(), now)
					if !marked {
						rows[i].IOCs, rows[i].MitreTechniques = nil, nil
					}
				}
				before := bed.cpuTime()
				b.StartTimer()
				if _, err := st.ReceiveAlerts(b.Context(), rows, nil); err != nil {
					b.Fatal(err)
				}
				b.StopTimer()
				used += bed.cpuTime() - before
				b.StartTimer()
			}
			b.ReportMetric(microsecondsPerItem(used, copyBatchSize*b.N), "cpu-µs/alert")
		})
	}
}
