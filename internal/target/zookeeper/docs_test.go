package zookeeper

import (
	"testing"

	"brownout/internal/target/targettest"
)

func TestSettingsAreDocumented(t *testing.T) {
	targettest.Settings(t, "../../../docs/targets/zookeeper.md", Kind)
}
