package doctest

import (
	"testing"

	"brownout/internal/dev/needs"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	m.Run()
}
