package plan

import (
	"slices"
	"testing"
	"time"
)

func TestHealthCheckIntervalsMatchDockerSchedule(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		schedule HealthSchedule
		want     []time.Duration
	}{
		{HealthSchedule{Interval: 30 * s, StartInterval: 5 * s}, []time.Duration{30 * s, 60 * s, 90 * s}},
		{
			HealthSchedule{Interval: 30 * s, StartPeriod: 8 * s, StartInterval: 5 * s},
			[]time.Duration{5 * s, 10 * s, 40 * s},
		},
	} {
		var got []time.Duration
		for age := time.Duration(0); len(got) < len(tt.want); {
			age += tt.schedule.Pause(age)
			got = append(got, age)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%+v: checks at %v, want %v", tt.schedule, got, tt.want)
		}
	}
}

func TestHealthChecksExtendStartTimeoutByLongestDependencyChain(t *testing.T) {
	const s = time.Second
	group := func(name string, h *HealthSchedule, after ...string) Group {
		g := Group{Name: name, Program: &Program{Ready: Question{Health: h}}}
		for _, other := range after {
			g.After = append(g.After, After{Group: other})
		}
		return g
	}
	db := group("db", &HealthSchedule{Interval: 30 * s, StartInterval: 5 * s, Retries: 3, Awaited: true})
	cache := group("cache", &HealthSchedule{
		Interval: s, StartPeriod: 10 * s, StartInterval: 5 * s, Retries: 2, Awaited: true,
	})
	app := group("app", &HealthSchedule{Interval: time.Hour, StartPeriod: 7 * s, Retries: 3}, "db", "cache")
	endless := group("endless", &HealthSchedule{Interval: time.Hour, Retries: 1 << 30, Awaited: true})
	for _, tt := range []struct {
		name   string
		groups []Group
		want   time.Duration
	}{
		{"plan without health schedules", []Group{group("db", nil), {Name: "store"}}, 0},
		{"retries", []Group{db}, 90 * s},
		{"a start period", []Group{cache}, 17 * s},
		{"a chain of dependent groups", []Group{app, cache, db}, 97 * s},
		{"huge retry count is capped", []Group{endless}, maxHealthWait},
	} {
		if got := (Target{Groups: tt.groups}).HealthAllowance(); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}
