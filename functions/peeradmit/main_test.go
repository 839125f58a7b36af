package peeradmit_test

import (
	"os"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }
