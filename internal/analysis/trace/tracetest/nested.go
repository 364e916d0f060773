// Package tracetest checks that the output of brownout trace meets the requirements of trace viewers.
package tracetest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
)

// CheckSliceNesting returns an error if two slices on a track of a Chrome trace overlap without one containing the
// other. Viewers drop or move such slices.
func CheckSliceNesting(file []byte) error {
	var p struct {
		Events []struct {
			Name    string  `json:"name"`
			Phase   string  `json:"ph"`
			TS, Dur float64 // start time and duration, in µs
			PID     int     `json:"pid"`
			TID     int64   `json:"tid"`
		} `json:"traceEvents"`
	}
	if err := json.Unmarshal(file, &p); err != nil {
		return err
	}
	type slice struct {
		name       string
		start, end int64
	}
	tracks := map[[2]int64][]slice{}
	for _, e := range p.Events {
		if e.Phase == "X" {
			at := [2]int64{int64(e.PID), e.TID}
			start := int64(math.Round(e.TS * 1000))
			tracks[at] = append(tracks[at], slice{e.Name, start, start + int64(math.Round(e.Dur*1000))})
		}
	}
	if len(tracks) == 0 {
		return errors.New("no slices")
	}
	for at, all := range tracks {
		slices.SortStableFunc(all,
			func(a, b slice) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(b.end, a.end)) })
		var open []slice
		for _, s := range all {
			for len(open) > 0 && open[len(open)-1].end <= s.start {
				open = open[:len(open)-1]
			}
			if k := len(open); k > 0 && s.end > open[k-1].end {
				return fmt.Errorf("process %d, track %d: %+v begins in %+v and ends after it", at[0], at[1],
					s, open[k-1])
			}
			open = append(open, s)
		}
	}
	return nil
}

// CheckSpanNesting returns an error if a span of an OTLP trace extends beyond its parent's time, or if its parent is
// missing. It also returns the start times of the requests, which are the spans without a parent or link.
func CheckSpanNesting(file []byte) (requests []int64, err error) {
	type span struct {
		ID     string `json:"spanId"`
		Parent string `json:"parentSpanId"`
		Name   string `json:"name"`
		Start  int64  `json:"startTimeUnixNano,string"`
		End    int64  `json:"endTimeUnixNano,string"`
		Links  []struct {
			ID string `json:"spanId"`
		} `json:"links"`
	}
	var doc struct {
		Resources []struct {
			Scopes []struct {
				Spans []span `json:"spans"`
			} `json:"scopeSpans"`
		} `json:"resourceSpans"`
	}
	if err := json.Unmarshal(file, &doc); err != nil {
		return nil, err
	}
	spans := map[string]span{}
	for _, r := range doc.Resources {
		for _, scope := range r.Scopes {
			for _, s := range scope.Spans {
				spans[s.ID] = s
			}
		}
	}
	for _, s := range spans {
		p, ok := spans[s.Parent]
		switch {
		case s.Parent == "" && s.Links == nil:
			requests = append(requests, s.Start)
		case s.Parent == "" && spans[s.Links[0].ID].ID == "", s.Parent != "" && !ok:
			return nil, fmt.Errorf("%+v belongs to no span of the file", s)
		case ok && (s.Start < p.Start || s.End > p.End):
			return nil, fmt.Errorf("%+v is not within %+v", s, p)
		}
	}
	return requests, nil
}
