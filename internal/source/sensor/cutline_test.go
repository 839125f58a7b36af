package sensor_test

import (
	"io"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// waitingReader is the end of a followed log: a read would wait for the next record.
type waitingReader struct{ wasRead bool }

func (w *waitingReader) Read([]byte) (int, error) {
	w.wasRead = true
	return 0, io.EOF
}

func TestLineThatWasCutOffDoesNotDelayLaterRecords(t *testing.T) {
	const line = `{"event_type":"alert","flow_id":5,"tags":["a\"",{"b":[1]}],"alert":{"signature":"Beacon","severity":1}}`
	for size := len(`{"`); size < len(line); size++ {
		end, alerts, rejected := &waitingReader{}, 0, 0
		log := strings.Join([]string{line, line[:size], line, line, ""}, "\n")
		for r, err := range sensor.Read(io.MultiReader(strings.NewReader(log), end), sensor.Options{}) {
			if err != nil || r.Alert == nil {
				rejected++
			} else if alerts++; alerts == 3 {
				break
			}
		}
		if alerts != 3 || rejected != 1 || end.wasRead {
			t.Errorf("after %s: got %d alerts and %d rejections; waited for more: %t", line[:size], alerts, rejected, end.wasRead)
		}
	}
}
