package network

import (
	"os"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/wire"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	if len(os.Args) > 1 && os.Args[1] == "_wire" { // A switch starts this binary as its link emulator.
		os.Exit(wire.Main(os.Args[2:]))
	}
	os.Exit(m.Run())
}
