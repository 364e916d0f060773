package telemetry

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/clock"
	"brownout/internal/run"
)

func constantMetrics(v float64) MetricsFunc {
	return func(context.Context) (map[string]float64, error) { return map[string]float64{"x": v}, nil }
}

// collectSamples samples for d and returns the samples by node and source.
func collectSamples(t *testing.T, d time.Duration, sources ...Source) map[string][]run.Sample {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	got := map[string][]run.Sample{}
	s := Sampler{Clock: clock.StartNow()}
	if err := s.Run(ctx, sources, func(sm run.Sample) error {
		got[sm.Node+" "+sm.Source] = append(got[sm.Node+" "+sm.Source], sm)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestFrozenNodeDoesNotDelaySamplingOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := func(ctx context.Context) (map[string]float64, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		got := collectSamples(t, 4950*time.Millisecond,
			Source{Node: "n1", Name: "cgroup", Read: constantMetrics(1)},
			Source{Node: "n1", Name: "tcp", SkipTicks: 1, Read: constantMetrics(1)},
			Source{Node: "n2", Name: "runtime", MayBlock: true, Read: constantMetrics(2)},
			Source{Node: "n3", Name: "runtime", MayBlock: true, Read: frozen},
		)
		for name, want := range map[string]int{"n1 cgroup": 50, "n1 tcp": 25, "n2 runtime": 50, "n3 runtime": 4} {
			if n := len(got[name]); n != want {
				t.Errorf("%d samples of %s, want %d", n, name, want)
			}
		}
		if diff := cmp.Diff(map[string]float64{"failed": 3}, got["n3 runtime"][2].Values); diff != "" {
			t.Error(diff)
		}
		if d := got["n1 cgroup"][9].T - got["n1 cgroup"][8].T; d != int64(DefaultInterval) {
			t.Errorf("samples are %v apart", time.Duration(d))
		}
	})
}

func TestSamplerDropsNaNAndInfinity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := collectSamples(t, time.Millisecond,
			Source{Node: "n1", Name: "x", Read: func(context.Context) (map[string]float64, error) {
				return map[string]float64{"nan": math.NaN(), "inf": math.Inf(1), "one": 1}, nil
			}})
		if diff := cmp.Diff(map[string]float64{"one": 1}, got["n1 x"][0].Values); diff != "" {
			t.Error(diff)
		}
	})
}

func TestOnePollCanEmitSamplesForSeveralGroupsOfMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0.0
		got := collectSamples(t, 150*time.Millisecond,
			Source{Node: "n1", Name: "io", Read: func(context.Context) (map[string]float64, error) {
				if n++; n == 2 {
					return nil, errors.New("gone")
				}
				return map[string]float64{"x": n}, nil
			}, ExtraSources: []ExtraSource{{"sched", func() map[string]float64 { return map[string]float64{"y": n} }}, {"device", func() map[string]float64 { return nil }}}})
		if s := got["n1 device"]; len(s) != 1 || s[0].Values["failed"] != 1 {
			t.Errorf("nothing to tell, and then a failure: %+v", s)
		}
		for source, name := range map[string]string{"n1 io": "x", "n1 sched": "y"} {
			if s := got[source]; len(s) != 2 || s[0].Values[name] != 1 || s[1].Values["failed"] != 1 ||
				len(s[1].Values) != 1 {
				t.Errorf("%s: %+v", source, s)
			}
		}
	})
}

func TestSamplerStopsAtFirstEmitError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("no space left on device")
		s := Sampler{Clock: clock.StartNow()}
		n := 0
		err := s.Run(t.Context(), []Source{{Read: constantMetrics(1)}, {MayBlock: true, Read: constantMetrics(1)}},
			func(run.Sample) error {
				if n++; n == 5 {
					return full
				}
				return nil
			})
		if err != full || n != 5 {
			t.Errorf("%v after %d samples, want the error after 5", err, n)
		}
	})
}

func TestLogWritesOneSamplePerLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "telemetry.jsonl")
	l, err := CreateLog(path)
	if err != nil {
		t.Fatal(err)
	}
	var want []run.Sample
	for i := range 100 {
		s := run.Sample{T: int64(i), Node: "n1", Source: "cgroup", Values: map[string]float64{"cpu_ns": float64(i) * 1e6, "b": 0.5}}
		want = append(want, s)
		if err := l.Write(s); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var got []run.Sample
	for in := bufio.NewScanner(f); in.Scan(); {
		var s run.Sample
		if err := json.Unmarshal(in.Bytes(), &s); err != nil {
			t.Fatal(err)
		}
		got = append(got, s)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
