package fault

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// This test checks which requests were active at which times, with up to two fault mechanisms on the same node or link.
func TestTimelineReportsTheFaultsActiveInEachTimeRange(t *testing.T) {
	zero := time.Now()
	at := func(ms int) time.Time { return zero.Add(time.Duration(ms) * time.Millisecond) }
	line := func(changes ...Change[string]) (t Timeline[string]) {
		for _, c := range changes {
			t.add(c)
		}
		return t
	}
	set := func(ms int, asked ...string) Change[string] { return Change[string]{at(ms), at(ms + 1), asked} }
	for _, tt := range []struct {
		name     string
		a, b     Timeline[string]
		from, to int
		want     string
	}{
		{"no faults", line(), line(), 0, 100, "0-100:"},
		{"one fault inside the range", line(set(20, "cut"), set(50)), line(), 0, 100, "0-20: 21-50:cut 51-100:"},
		{"fault starts before the range and ends inside it", line(set(20, "cut"), set(50)), line(), 30, 100, "30-50:cut 51-100:"},
		{"fault turns on and off repeatedly", line(set(10, "x"), set(20), set(30, "x"), set(40)), line(), 15, 35, "15-20:x 21-30: 31-35:x"},
		{"two overlapping faults", line(set(10, "x"), set(20, "x", "y"), set(30, "y"), set(40)), line(), 0, 50, "0-10: 11-20:x 21-30:x,y 31-40:y 41-50:"},
		{"overlapping faults from two mechanisms", line(set(10, "x"), set(30)), line(set(20, "y"), set(40)), 0, 50, "0-10: 11-20:x 21-30:x,y 31-40:y 41-50:"},
		{"range lies inside an update", line(set(10, "x")), line(), 10, 11, ""},
		{"empty range", line(set(10, "x")), line(), 20, 20, ""},
	} {
		var got []string
		for _, s := range MergeStablePeriods(tt.a.Between(at(tt.from), at(tt.to)),
			tt.b.Between(at(tt.from), at(tt.to))) {
			got = append(got, fmt.Sprintf("%d-%d:%s", s.From.Sub(zero).Milliseconds(), s.To.Sub(zero).Milliseconds(),
				strings.Join(s.Requests, ",")))
		}
		if all := strings.Join(got, " "); all != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, all, tt.want)
		}
	}
}

// The time that the discarded changes covered must not be reported as free of faults.
func TestRecordOfActiveFaultsDropsItsOldestEntriesWhenFull(t *testing.T) {
	zero := time.Now()
	var line Timeline[int]
	for i := range maxTimelineChanges + 1 {
		at := zero.Add(time.Duration(i) * time.Second)
		line.add(Change[int]{at, at, []int{i}})
	}
	all := line.Between(zero, zero.Add((maxTimelineChanges+1)*time.Second))
	if len(all) != maxTimelineChanges/2+1 || all[0].Requests[0] != maxTimelineChanges/2 {
		t.Errorf("%d stretches, the first with %v", len(all), all[0].Requests)
	}
}
