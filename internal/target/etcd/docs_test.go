package etcd

import (
	"testing"

	"brownout/internal/target/targettest"
)

func TestSettingsAreDocumented(t *testing.T) {
	targettest.Settings(t, "../../../docs/targets/etcd.md", Kind)
}
