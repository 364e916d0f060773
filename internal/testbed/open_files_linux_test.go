package testbed

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// The error must suggest a limit that is high enough.
func TestLowOpenFileLimitIsRejected(t *testing.T) {
	for _, tt := range []struct {
		name   string
		demand openFileDemand
		limit  int
		fits   bool
	}{
		{"nine nodes", openFileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 2}, 1024, true},
		{"with faults on 128 CPUs", openFileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 128, hasFaults: true}, 1024, true},
		{"nine nodes with a limit of 256 files", openFileDemand{clusters: 1, nodes: 9, clients: 32, cpus: 2}, 256, false},
		{"many clients", openFileDemand{clusters: 1, nodes: 1, clients: 1000, cpus: 2}, 1024, false},
		{"a comparison of two large clusters", openFileDemand{clusters: 2, nodes: 15, cpus: 2, hasFaults: true}, 1024, false},
	} {
		err := tt.demand.checkLimit(tt.limit)
		if (err == nil) != tt.fits {
			t.Errorf("%s: %v", tt.name, err)
		}
		remedy := fmt.Sprintf("ulimit -n %d ", tt.demand.requiredLimit())
		if err != nil && (!errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), remedy)) {
			t.Errorf("%s: %v; want unsupported, with %q", tt.name, err, remedy)
		}
	}
}

func TestOpenFileLimitCapsTheNumberOfClusters(t *testing.T) {
	for limit := 512; limit <= 4096; limit += 7 {
		d := openFileDemand{nodes: 3, cpus: 8, hasFaults: true}
		d.clusters = d.maxClusters(limit)
		// Allow one more file, because maxClusters and checkLimit round in opposite directions.
		if err := d.checkLimit(limit + 1); err != nil {
			t.Fatalf("%d clusters: %v", d.clusters, err)
		}
		d.clusters++
		if d.checkLimit(limit) == nil {
			t.Fatalf("%d clusters would also fit under %d", d.clusters, limit)
		}
	}
}
