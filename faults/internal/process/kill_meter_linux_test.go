package process

import (
	"context"
	"errors"
	"testing"

	"brownout/cluster"
)

func TestKillMeterWithoutWatchersReportsWhy(t *testing.T) {
	m := &KillMeter{watchErr: errors.New("too many open files")}
	m.Nodes = make([]*cluster.Node, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if _, _, err := m.Measure(ctx, nil); !errors.Is(err, m.watchErr) {
		t.Errorf("Measure: error %v, want %v", err, m.watchErr)
	}
	if _, _, err := m.Healed(ctx); !errors.Is(err, m.watchErr) {
		t.Errorf("Healed: error %v, want %v", err, m.watchErr)
	}
}
