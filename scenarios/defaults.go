package scenarios

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/workload/catalog"
)

// Default values for key distributions and parameter sweeps.
const (
	defaultZipfExponent  = 0.99
	defaultHotKeyPercent = 90 // percent of the operations that use the hot key
	defaultMinRepeats    = 3  // minimum number of runs for each combination of values in a sweep
	defaultMaxRepeats    = 10
	defaultSweepRetries  = 2 // how often a sweep retries an inconclusive run
)

// withDefaults returns s with every zero field set to its default.
func (s Scenario) withDefaults() Scenario {
	s.Network = s.Network.WithProfile()
	s = s.withRegionsExpanded()
	s.Target.Kind = cmp.Or(s.Target.Kind, target.DefaultKind)
	s.Target.Nodes = cmp.Or(s.Target.Nodes, 3)
	s.Target = s.Target.withNodeCountFromGroups().withInferredSlots()
	s.Timeline = s.Timeline.withDefaultDowntimes().withImpliedLengths()
	s = s.withGraphsPlaced()
	s = s.withHTTPDefaults().withClientAPIDefaults()
	w := &s.Workload
	workloadKind, _ := catalog.ByName(w.Kind) // validation reports an unknown kind
	w.Keys.Count = cmp.Or(w.Keys.Count, workloadKind.Keys, 100)
	w.Keys.Dist = cmp.Or(w.Keys.Dist, "uniform")
	w.Value = cmp.Or(w.Value, 256)
	w.DefaultEndpoints = w.DefaultEndpoints || (w.Endpoints == "" && s.Target.isDeclaredLinearizable())
	w.Endpoints = cmp.Or(w.Endpoints, "leader")
	if s.Timeline.Steered { // only the test decides which reply is too late
		w.Timeout = cmp.Or(w.Timeout, defaultTimeLimit)
	}
	w.Timeout = cmp.Or(w.Timeout, time.Second)
	if w.Keys.Dist == "zipf" {
		w.Keys.Zipf = cmp.Or(w.Keys.Zipf, defaultZipfExponent)
	}
	if w.Kind == catalog.Default {
		w.Kind = "" // A plan omits the default workload kind, for compatibility with older plans.
	}
	if len(w.Mix) == 0 {
		k, _ := target.LookupKind(s.Target.clientProtocol())
		w.Mix = workloadKind.DefaultMix(k.Operations)
	}
	if w.Load.OfMax == 0 && !w.Load.Closed {
		w.Load.Rate = cmp.Or(w.Load.Rate, workloadKind.Rate, 500)
	}
	if w.Load.Clients == 0 {
		w.Load.Clients = s.defaultClientCount()
		w.Load.MaxClients = cmp.Or(w.Load.MaxClients, s.maxClientPoolSize())
	}
	if w.Retries > 0 && w.Tool == nil {
		w.Backoff = cmp.Or(w.Backoff, 20*time.Millisecond)
	}
	return s
}

// withImpliedLengths returns t with a length for each single pause or stall that has only a for field: it lasts for
// that time.
func (t Timeline) withImpliedLengths() Timeline {
	t.Faults = slices.Clone(t.Faults)
	for i, f := range t.Faults {
		k, _ := plan.LookupKind(f.Kind)
		length, hasLength := k.Param("length")
		isOneImmediatePause := hasLength && !f.Params.Has("every_ns") && !plan.WaitsForCollection(f.Provider)
		if isOneImmediatePause && f.For > 0 {
			t.Faults[i].Params = plan.Params{length.Key(): int64(f.For)}
			maps.Copy(t.Faults[i].Params, f.Params)
		}
	}
	return t
}
