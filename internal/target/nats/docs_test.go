package nats

import (
	"testing"

	"brownout/internal/target/kind/kindtest"
)

func TestSettingsAreDocumented(t *testing.T) { kindtest.Settings(t, "../../../docs/targets/nats.md", Kind) }
