package testbed

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestOpenFileCheckSuggestsSufficientLimit(t *testing.T) {
	for _, tt := range []struct {
		name   string
		demand fileDemand
		limit  int
		fits   bool
	}{
		{"nine nodes", fileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 2}, 1024, true},
		{"with faults on 128 CPUs", fileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 128, faults: true}, 1024, true},
		{"under 256", fileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 2}, 256, false},
		{"many clients", fileDemand{clusters: 1, nodes: 1, clients: 1000, cpus: 2}, 1024, false},
		{"a large comparison", fileDemand{clusters: 2, nodes: 15, cpus: 2, faults: true}, 1024, false},
	} {
		err := tt.demand.check(tt.limit)
		if (err == nil) != tt.fits {
			t.Errorf("%s: %v", tt.name, err)
		}
		remedy := fmt.Sprintf("ulimit -n %d ", tt.demand.requiredLimit())
		if err != nil && (!errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), remedy)) {
			t.Errorf("%s: %v; want unsupported, with %q", tt.name, err, remedy)
		}
	}
}

func TestMaxClustersFitsTheOpenFileLimit(t *testing.T) {
	for limit := 512; limit <= 4096; limit += 7 {
		d := fileDemand{nodes: 3, cpus: 8, faults: true}
		d.clusters = d.maxClusters(limit)
		// allow one more file, because maxClusters and checkLimit round in opposite directions
		if err := d.check(limit + 1); err != nil {
			t.Fatalf("%d clusters: %v", d.clusters, err)
		}
		d.clusters++
		if d.check(limit) == nil {
			t.Fatalf("%d clusters would also fit under %d", d.clusters, limit)
		}
	}
}
