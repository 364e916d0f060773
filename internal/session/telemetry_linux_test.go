package session

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/testbed"
)

func TestEveryPhaseIsRecordedEvenIfTheHostMonitorIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &plan.Plan{Phases: []plan.Phase{
			{Name: "baseline", End: time.Second},
			{Name: "recovery", Start: time.Second, End: 2 * time.Second},
		}}
		dir := t.TempDir()
		log, err := testbed.NewEventLog(filepath.Join(dir, run.EventsFile), nil)
		if err != nil {
			t.Fatal(err)
		}
		c := clock.StartNow()
		log.Start(c)
		s := &session{Options: Options{Plan: p}, timeline: clock.NewTimeline(c), healTracker: newHealTracker(p), events: log}

		duringLoad, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err = s.observePhases(duringLoad, func(context.Context, plan.Phase) error {
			<-time.After(time.Minute)
			return nil
		})
		if err := errors.Join(err, log.Close()); err != nil {
			t.Fatal(err)
		}

		events, err := run.ReadEvents(run.FS(dir))
		var got []string
		for _, e := range events {
			got = append(got, e.Phase)
		}
		if want := []string{"baseline", "recovery"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("recorded phases = %q, %v; want %q", got, err, want)
		}
	})
}
