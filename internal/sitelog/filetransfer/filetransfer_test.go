package filetransfer_test

import (
	"context"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestDamagedFileSaysHowToRepairIt(t *testing.T) {
	server := natstest.Start(t, "site-a")
	natstest.Run(t, natstest.Bus(t, server, "site-a", "sitelog"), function.Function{
		Name: "sitelog",
		Triggers: []function.Trigger{function.Reply(ask.FileChunk, func(context.Context, ask.FileChunkQuery) (ask.FileData, error) {
			return ask.FileData{Data: []byte("damaged"), Size: 7}, nil
		})},
	})
	_, err := filetransfer.Open(t.Context(), natstest.Bus(t, server, "site-a", "client"), strings.Repeat("0", 64))
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "damaged at this site: attach it again to repair it") {
		t.Errorf("got %v, want how to repair the file", err)
	}
}
