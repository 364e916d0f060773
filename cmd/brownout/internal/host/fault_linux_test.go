package host

import (
	"strings"
	"testing"

	"brownout/internal/livecluster"
)

func TestFaultListAlignsNamedFaults(t *testing.T) {
	var b strings.Builder
	printActiveFaults(&b, []livecluster.FaultState{
		{ID: "f1", Name: "slow", Kind: "net.delay"}, {ID: "f2", Kind: "net.loss"},
	})
	if got := b.String(); !strings.Contains(got, "f1 slow net.") || !strings.Contains(got, "f2      net.") {
		t.Error(got)
	}
}
