package fault

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSampleEveryDropsAReadingThatOutlastsTheMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 310*time.Millisecond)
		defer cancel()
		slowRead := func() (time.Time, error) {
			time.Sleep(20 * time.Millisecond)
			return time.Now(), nil
		}

		var covered time.Duration
		err := SampleEvery(ctx, 100*time.Millisecond, slowRead, func(a, b time.Time) { covered += b.Sub(a) })
		if err != nil || covered != 200*time.Millisecond {
			t.Errorf("covered %v, %v; want 200ms", covered, err)
		}
	})
}
