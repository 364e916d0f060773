package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/host"
	"brownout/internal/livecluster"
	"brownout/internal/run"
)

const (
	diagnosePollInterval = 500 * time.Millisecond
	baselineTimeout      = 15 * time.Second // time for a new cluster to collect enough data for a baseline
	minAgeForStartTime   = 5 * time.Second  // a slowdown older than this is printed with its start time
)

const noClientHelp = "the target has no client, so brownout measures your own requests. " +
	"Run a load tool with brownout enter client -- COMMAND, at first without a fault"

// diagnoseLive prints the diagnosis of a running cluster, and prints it again whenever it changes.
func diagnoseLive(ctx context.Context, name string, opt diagnoseOptions) error {
	o, err := console.NewOutput(opt.output)
	if err != nil {
		return err
	}
	if err := host.RequireRoot("diagnose --live"); err != nil {
		return err
	}
	r, err := livecluster.Connect(name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	console.NothingToCleanUp.Store(true)
	if opt.duration > 0 {
		var cancel context.CancelFunc
		// Use a timer instead of context.WithTimeout, because a deadline would fail a request just before ctx.Err
		// reports the expiry.
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(opt.duration, cancel).Stop()
	}
	tick := time.NewTicker(diagnosePollInterval)
	defer tick.Stop()
	began := time.Now()
	printed := false
	// These are the fingerprints of the last printed diagnosis and of the previous poll's diagnosis.
	lastPrinted := ""
	previous := ""
	for {
		now, err := r.Diagnose(ctx, opt.blackbox)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && printed && r.Gone():
			fmt.Fprintln(o.WrappedErrOut(), "the cluster was stopped")
			return nil
		case err != nil:
			return err
		case !now.Known && now.Passive && opt.once && time.Since(began) > baselineTimeout:
			return errors.New("no requests to measure: " + noClientHelp)
		case !now.Known && now.Passive:
			if !printed || lastPrinted != "" {
				fmt.Fprintln(o.WrappedErrOut(), "waiting for a few seconds of requests:", noClientHelp)
			}
			printed = true
			lastPrinted = ""
		case !now.Known && time.Since(began) > baselineTimeout:
			return errors.New("the cluster answers no probe requests, so client impact is unknown")
		case !now.Known && !printed:
			fmt.Fprintln(o.WrappedErrOut(), "the cluster just started: measuring the baseline for a few seconds")
			printed = true
		case now.Known:
			printed = true
			current := diagnosisFingerprint(now.Diagnosis)
			// Wait for the same diagnosis in two consecutive polls. In its first half second, a fault may look like a
			// different fault.
			if current != previous {
				previous = current
				break
			}
			if current != lastPrinted {
				lastPrinted = current
				if err := printLiveDiagnosis(o, now); err != nil {
					return err
				}
			}
			if opt.once {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// diagnosisFingerprint returns the parts of a diagnosis that must change for the diagnosis to be printed again.
func diagnosisFingerprint(d run.Diagnosis) string {
	words := []string{string(d.Answer)}
	for _, s := range d.Suspects {
		words = append(words, strings.Join([]string{s.Culprit, s.Node, s.Role}, " "))
	}
	slices.Sort(words[1:])
	return strings.Join(slices.Compact(words), ", ")
}

// printLiveDiagnosis prints a live diagnosis: one line for each slowdown, or one JSON object.
func printLiveDiagnosis(o *console.Output, now livecluster.Now) error {
	at := time.Now()
	if o.JSON {
		enc := json.NewEncoder(o.Out)
		enc.SetEscapeHTML(false)
		return enc.Encode(struct {
			Time time.Time     `json:"time"`
			Up   time.Duration `json:"up_ns"`
			run.Diagnosis
		}{at, now.Up, now.Diagnosis})
	}
	if len(now.Diagnosis.Slow) == 0 {
		text := "no slowdown"
		if b := now.Diagnosis.Bottleneck; b != nil {
			text += "; bottleneck: " + b.Text
		}
		_, err := fmt.Fprintf(o.WrappedOut(), "%s  %s\n", at.Format(time.TimeOnly), text)
		return err
	}
	for _, t := range now.Diagnosis.Slow {
		since := ""
		if ago := now.Up - time.Duration(t.Start); ago > minAgeForStartTime {
			since = fmt.Sprintf(" (since %s)", at.Add(-ago).Format(time.TimeOnly))
		}
		if _, err := fmt.Fprintf(o.WrappedOut(), "%s  %s%s\n", at.Format(time.TimeOnly), t.Text, since); err != nil {
			return err
		}
	}
	return nil
}
