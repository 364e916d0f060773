package code

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/sys/symbols"
)

func TestACollectorTakesOneBreakpointOrIsRefusedByName(t *testing.T) {
	jvm := []string{jvmMarker, defaultJVMCollector.function, "ZMark::end", "XMark::end"}
	for _, tt := range []struct {
		functions             []string
		thread, site, refusal string
	}{
		{[]string{goCollector.function}, "etcd", goCollector.function, ""},
		{[]string{nodeCollector.function}, "node", nodeCollector.function, ""},
		{jvm, "G1 Service", defaultJVMCollector.function, ""},
		{jvm, "ZDirector", "ZMark::end", ""},
		{jvm, "XDirector", "XMark::end", ""},
		{jvm, "Shenandoah GC T", "", "Shenandoah is stripped or not supported"},
		{[]string{jvmMarker, goCollector.function}, "java", "", "the JVM is stripped"},
		{[]string{nodeCollector.marker}, "node", "", "Node.js is stripped"},
		{nil, "redis-server", "", "has no garbage collector"},
	} {
		lookup := func(name string) []symbols.Site {
			if slices.Contains(tt.functions, name) {
				return []symbols.Site{{Function: name}}
			}
			return nil
		}
		collectors := []collector{goCollector, nodeCollector, jvmCollectorOf([]string{"main", tt.thread})}

		sites, err := collectionSites(collectors, lookup)
		isRightRefusal := err == nil || (tt.refusal != "" && strings.Contains(err.Error(), tt.refusal))
		if !slices.Equal(sites, lookup(tt.site)) || !isRightRefusal {
			t.Errorf("%+v: got %v, %v", tt, sites, err)
		}
	}
}
