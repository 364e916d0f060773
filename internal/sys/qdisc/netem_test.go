package qdisc

import (
	"math"
	"testing"
	"time"
)

func TestEncodedNetemOptionsDecodeToTheSameSettings(t *testing.T) {
	for _, tt := range []struct {
		name string
		n    Netem
	}{
		{"no impairment", Netem{Limit: 1}},
		{"a delay of nanoseconds", Netem{Delay: 1_234_567, Limit: 1000}},
		{"longer than 32 bits of nanoseconds", Netem{Delay: 20 * time.Second, Limit: 1000}},
		{"jitter", Netem{Delay: 20 * time.Millisecond, Jitter: 5 * time.Millisecond, Limit: 9}},
		{"loss, duplication, reordering and corruption", Netem{Delay: 1, Loss: 0.05, Duplicate: 0.02, Reorder: 0.25, Corrupt: 0.1, Limit: 9}},
		{"total loss", Netem{Loss: 1, Limit: 9}},
		{"bursts", Netem{BurstLoss: &GilbertElliott{0.05, 0.5, 1, 0.001}, Limit: 9}},
		{"rate that fits in 32 bits", Netem{BytesPerSec: 125_000, Limit: 9}},
		{"rate that needs 64 bits", Netem{BytesPerSec: 5e9, Limit: 9}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.n.Seed = 7
			b, err := tt.n.encodeOptions()
			if err != nil {
				t.Fatal(err)
			}
			got, seeded, err := decodeOptions(b)
			if err != nil || !seeded || got.Seed != 7 {
				t.Errorf("decode = seed %d, %v, %v", got.Seed, seeded, err)
			}
			if bad := tt.n.firstDifference(got); bad != "" {
				t.Error(bad)
			}
		})
	}
}

func TestChangedNetemSettingsAreDetected(t *testing.T) {
	a := Netem{Delay: time.Millisecond, Loss: 0.1, Limit: 10}
	for _, b := range []Netem{
		{},
		{Delay: time.Millisecond, Loss: 0.1, Limit: 11},
		{Delay: time.Millisecond, Loss: 0.2, Limit: 10},
		{Delay: 2 * time.Millisecond, Loss: 0.1, Limit: 10},
		{Delay: time.Millisecond, Loss: 0.1, Limit: 10, Corrupt: 0.1},
		{Delay: time.Millisecond, Loss: 0.1, Limit: 10, BurstLoss: &GilbertElliott{ToBad: 1}},
	} {
		if a.firstDifference(b) == "" {
			t.Errorf("%+v passes for %+v", b, a)
		}
	}
}

func TestEncodeOptionsRejectsInvalidNetemSettings(t *testing.T) {
	for _, n := range []Netem{
		{Loss: 1.1},
		{Duplicate: -0.1},
		{Corrupt: math.NaN()},
		{Delay: -1},
		{Delay: 1, Reorder: 0.1, BytesPerSec: 1},
		{Jitter: time.Minute},
		{Jitter: 1, JitterDistribution: make([]float64, MaxDistributionPoints+1)},
	} {
		if _, err := n.encodeOptions(); err == nil {
			t.Errorf("%+v was taken", n)
		}
	}
}

// The kernel computes a delay offset from a table entry t as sigma*t/NETEM_DIST_SCALE. The test does the same.
func TestEncodedJitterDistributionKeepsLargeOutliers(t *testing.T) {
	n := Netem{Jitter: time.Millisecond, JitterDistribution: []float64{-1, 0, 1, 35}}
	sigma, table, err := n.encodeTable()
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range n.JitterDistribution {
		step := int16(nativeEndian.Uint16(table[2*i:]))
		got := float64(sigma) * float64(step) / distributionTableScale / float64(n.Jitter)
		if math.Abs(got-want) > 0.001 {
			t.Errorf("point %d is %.4f jitters, want %v", i, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	b, _ := Netem{Delay: 1, Loss: 0.5, BurstLoss: &GilbertElliott{0.1, 0.2, 0.3, 0.4}, Limit: 5}.encodeOptions()
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		n, _, err := decodeOptions(b)
		if err != nil || (n.BytesPerSec > 0 && n.Reorder > 0) {
			return
		}
		// Options that decode and are valid must survive a round trip.
		again, err := n.encodeOptions()
		if err != nil {
			return
		}
		n.JitterDistribution = nil
		back, _, err := decodeOptions(again)
		if err != nil {
			t.Fatal(err)
		}
		if bad := n.firstDifference(back); bad != "" {
			t.Fatalf("%+v comes back as %+v: %s", n, back, bad)
		}
	})
}
