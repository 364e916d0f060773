package telemetry

import (
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/run"
)

func TestSendingSamplesDoesNotBlockOnSlowConsumer(t *testing.T) {
	for _, tt := range []struct {
		name                   string
		slow                   time.Duration // time that the callback takes for each sample
		minSamples, maxSamples int           // bounds on how many of the 2000 samples the callback receives
		ends                   time.Duration
	}{
		{"fast callback", 0, 2000, 2000, 0},
		{"slow", 25 * time.Millisecond, 800, 810, drainTimeout},
		{"blocked callback", time.Hour, 1, 1, drainTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []int64
				send, end := ForwardSamples(func(s run.Sample) {
					got = append(got, s.T)
					time.Sleep(tt.slow)
				})
				began := time.Now()
				for i := range 2000 {
					time.Sleep(10 * time.Millisecond)
					send(run.Sample{T: int64(i)})
				}
				if took := time.Since(began); took != 20*time.Second {
					t.Errorf("telling took %v of waiting", took-20*time.Second)
				}
				began = time.Now()
				end()
				if took := time.Since(began); took != tt.ends {
					t.Errorf("the end took %v, want %v", took, tt.ends)
				}
				synctest.Wait()
				n := len(got)
				if n < tt.minSamples || n > tt.maxSamples {
					t.Errorf("%d samples followed, want %d to %d", n, tt.minSamples, tt.maxSamples)
				}
				for i := 1; i < n; i++ {
					if got[i] <= got[i-1] {
						t.Fatalf("sample %d came after %d", got[i], got[i-1])
					}
				}
				time.Sleep(2 * time.Hour) // lets a call in progress finish; no new call may begin
				if len(got) > n {
					t.Errorf("%d more calls after the end", len(got)-n)
				}
			})
		})
	}
}
