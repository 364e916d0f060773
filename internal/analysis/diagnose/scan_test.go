package diagnose

import (
	"math"
	"testing"

	"brownout/internal/stats"
)

func TestWhatIsUsualFollowsTheHost(t *testing.T) {
	const looks = 1200
	tr, busy := track{signal: &signal{costs: grownBy(1)}}, make([]bool, looks)
	for i := range looks {
		v := 100 + float64(i%7) // and twice that from the middle of the run on
		if i >= looks/2 {
			v *= 2
		}
		if busy[i] = i >= 1000 && i < 1020; busy[i] {
			v += 1000
		}
		tr.read = append(tr.read, v)
	}
	o := &Observed{}
	tr.settle(o, busy)
	for _, tt := range []struct {
		name     string
		at       int
		calm     float64
		cost, by float64
	}{
		{"at the beginning", 0, 103, 0, 5},
		{"before the host gets slower", 500, 103, 0, 5},
		{"long after it did", 800, 206, 0, 10},
		{"a culprit at work", 1010, 206, 1000, 15},
		{"at the end", looks - 1, 206, 0, 10},
	} {
		if math.Abs(tr.calm[tt.at]-tt.calm) > 2 || math.Abs(tr.cost[tt.at]-tt.cost) > tt.by {
			t.Errorf("%s: usual %v, cost %v; want %v and %v", tt.name, tr.calm[tt.at], tr.cost[tt.at], tt.calm, tt.cost)
		}
	}
}

func TestLooksInARowTellHowLongSomethingTook(t *testing.T) {
	for _, tt := range []struct {
		looks []float64
		want  float64
	}{
		{nil, 0},
		{[]float64{0, 1, 0, 1, 0}, 0},
		{[]float64{0, 1, 1, 1, 0}, 200e6},
		{[]float64{2, 1, 1, 0, 1}, 150e6},
		{[]float64{0, 1, 1, 1, 1, 1}, 400e6},
	} {
		if got := lasting(tt.looks); got != tt.want {
			t.Errorf("%v: %v ns, want %v", tt.looks, got, tt.want)
		}
	}
}

func TestPacketsUnderWayCount(t *testing.T) {
	s := &series{way: true}
	for _, x := range [][2]float64{{1e8, 1e4}, {2e8, 1e4}, {9e8, 1e4}, {20e8, 9e8}, {21e8, 9e8}} { // some were lost, then all were late
		s.add(int64(x[0]), x[1])
	}
	if got := s.within(0, 10e8); len(got) != 3 {
		t.Errorf("until 1 s: %v, want what arrived", got)
	}
	if got := s.within(11e8, 22e8); len(got) != 11 || stats.UpperQuantile(got, 0.5) != 9e8 {
		t.Errorf("from 1.1 s on: %v, want 0.9 s all the time", got)
	}
}
