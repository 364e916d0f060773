package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
	"brownout/internal/standing"
)

const (
	lookAgain   = 500 * time.Millisecond
	knownWithin = 15 * time.Second // for a new cluster to have been measured for long enough
	longAgo     = 5 * time.Second  // what began earlier is told with its time
)

const passiveHelp = "the target has no client, so brownout measures your own requests. " +
	"Run a load tool with brownout enter client -- COMMAND, at first without a fault"

// diagnoseLive says what is slow in a running cluster, and again whenever that changes.
func diagnoseLive(ctx context.Context, name string, opt liveOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if err := needRoot("diagnose --live"); err != nil {
		return err
	}
	r, err := standing.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	following.Store(true)
	if opt.length > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx) // a deadline would fail a request just before ctx reports its end
		defer cancel()
		defer time.AfterFunc(opt.length, cancel).Stop()
	}
	tick := time.NewTicker(lookAgain)
	defer tick.Stop()
	began := time.Now()
	told := false
	// what was told, and the answer before this one
	last := ""
	before := ""
	for {
		now, err := r.Diagnose(ctx, opt.blackbox)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && told && r.Gone():
			fmt.Fprintln(o.talk, "the cluster was stopped")
			return nil
		case err != nil:
			return err
		case !now.Known && now.Passive && opt.once && time.Since(began) > knownWithin:
			return errors.New("no requests to measure: " + passiveHelp)
		case !now.Known && now.Passive:
			if !told || last != "" {
				fmt.Fprintln(o.talk, "waiting for a few seconds of requests:", passiveHelp)
			}
			told = true
			last = ""
		case !now.Known && time.Since(began) > knownWithin:
			return errors.New("the cluster answers no probe requests, so client impact is unknown")
		case !now.Known && !told:
			fmt.Fprintln(o.talk, "the cluster just started: measuring the baseline for a few seconds")
			told = true
		case now.Known:
			told = true
			this := fingerprint(now.Diagnosis)
			if this != before { // the first half second of a fault may look like another one
				before = this
				break
			}
			if this != last {
				last = this
				if err := printLive(o, now); err != nil {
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

// fingerprint is what must change for an answer to be told again.
func fingerprint(d run.Diagnosis) string {
	words := []string{string(d.Answer)}
	for _, s := range d.Suspects {
		words = append(words, strings.Join([]string{s.Culprit, s.Node, s.Role}, " "))
	}
	slices.Sort(words[1:])
	return strings.Join(slices.Compact(words), ", ")
}

// printLive prints an answer: a line for each slow time, or an object.
func printLive(o *output, now standing.Now) error {
	at := time.Now()
	if o.json {
		enc := json.NewEncoder(o.out)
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
		_, err := fmt.Fprintf(o.out, "%s  %s\n", at.Format(time.TimeOnly), text)
		return err
	}
	for _, t := range now.Diagnosis.Slow {
		since := ""
		if ago := now.Up - time.Duration(t.Start); ago > longAgo {
			since = fmt.Sprintf(" (since %s)", at.Add(-ago).Format(time.TimeOnly))
		}
		if _, err := fmt.Fprintf(o.out, "%s  %s%s\n", at.Format(time.TimeOnly), t.Text, since); err != nil {
			return err
		}
	}
	return nil
}
