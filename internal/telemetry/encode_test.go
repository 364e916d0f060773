package telemetry

import (
	"encoding/json"
	"math"
	"testing"

	"brownout/internal/run"
)

func TestSampleEncoderOutputMatchesJSONMarshal(t *testing.T) {
	var e jsonSampleEncoder
	for _, s := range []run.Sample{
		{Values: map[string]float64{"b": 1, "c": 2}},
		{Values: map[string]float64{"b": 3, "c": 4}},
		{Values: map[string]float64{"b": 5, "a": 6}},
		{Values: map[string]float64{"b": 7}},
		{T: 1, Node: "n1", Source: "cgroup", Values: map[string]float64{}},
		{
			T: math.MaxInt64, Node: "a \"b\\ <é>", Source: "\n", Group: "g",
			Values: map[string]float64{"b": 1, "a": -2, "c&d": 0},
		},
		{Values: map[string]float64{
			"half": 0.5, "third": 1.0 / 3, "minus zero": math.Copysign(0, -1), "small": 1e-9, "long": 1 << 53,
			"longer": 1.8e19, "longest": 1e300,
			"below": 1<<53 - 1, "negative": -1 << 60,
		}},
	} {
		want, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		if got := e.appendSample(nil, s); string(got) != string(want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func BenchmarkWriteSample(b *testing.B) {
	s := run.Sample{T: 1e9, Node: "n1", Source: "cgroup", Values: map[string]float64{}}
	for _, m := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"} {
		s.Values["some_metric_"+m+"_ns"] = 123456789
	}
	b.Run("marshal", func(b *testing.B) {
		for b.Loop() {
			_, _ = json.Marshal(s)
		}
	})
	b.Run("append", func(b *testing.B) {
		var e jsonSampleEncoder
		var line []byte
		for b.Loop() {
			line = e.appendSample(line[:0], s)
		}
	})
}
