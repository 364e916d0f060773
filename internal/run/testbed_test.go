package run

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestEventPayloadIsUnchangedByEncodingAndDecoding(t *testing.T) {
	foreign := 0.0
	want := HostData{ForeignCPU: &foreign, CPUIntervals: []HostCPUInterval{{Span: Span{Start: 1, End: 2}, StolenCPU: 0.5}}}
	got, err := Unpack[HostData](Event{Type: HostNoise, Data: Pack(want)})
	if d := cmp.Diff(want, got); d != "" || err != nil {
		t.Errorf("Unpack: %v (-want +got)\n%s", err, d)
	}
	if got.StolenCPU != nil {
		t.Error("a share that was not measured is there")
	}
	load := Pack(LoadData{Lateness: Lateness{P99: 7}, Stalls: []Span{{Start: 3, End: 4}}})
	// Stored runs contain these keys, so the keys must not change.
	for _, key := range []string{"offered", "lateness_p99_ns", "still", "max_in_flight", "spool_bytes"} {
		if _, ok := load[key]; !ok {
			t.Errorf("load.ended has no %s", key)
		}
	}
}

// Malformed event data must cause an error, and must not be read as 0.
func TestReadEventsRejectsMalformedEventData(t *testing.T) {
	modified := func(data map[string]any, change func(map[string]any)) map[string]any {
		change(data)
		return data
	}
	load := func(change func(map[string]any)) map[string]any { return modified(Pack(LoadData{}), change) }
	parts := HostData{CPUIntervals: []HostCPUInterval{{ForeignCPU: 0.9}}}
	for _, tt := range []struct {
		name      string
		eventType EventType
		data      map[string]any
		want      string // expected error text; "" if the data is valid
	}{
		{"complete data", LoadEnded, load(func(map[string]any) {}), ""},
		{"string instead of a number", LoadEnded, load(func(d map[string]any) { d["sent"] = "many" }), "data of load.ended: json: cannot unmarshal string"},
		{"unknown field", LoadEnded, load(func(d map[string]any) { d["lateness_ns"] = 7 }), `data of load.ended: json: unknown field "lateness_ns"`},
		{"one required field is missing", LoadEnded, load(func(d map[string]any) { delete(d, "lateness_p99_ns") }), "data of load.ended: lateness_p99_ns is missing"},
		{"all fields are missing", LoadEnded, nil, "data of load.ended: offered is missing"},
		{"optional fields of newer runs are missing", LoadEnded, load(func(d map[string]any) { delete(d, "still_least_ns"); delete(d, "still") }), ""},
		{"required field is missing in a list element", HostNoise, modified(Pack(parts), func(d map[string]any) {
			delete(d["parts"].([]any)[0].(map[string]any), "foreign_cpu")
		}), "data of host.noise: foreign_cpu is missing"},
		{"optional measurements are missing", HostNoise, nil, ""},
		{"data on an event type that has no data", Note, map[string]any{"term": 3}, "data of note: this event type has no data"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			line, err := json.Marshal(Event{Type: tt.eventType, Data: tt.data})
			if err != nil {
				t.Fatal(err)
			}
			_, err = ReadEvents(fstest.MapFS{EventsFile: {Data: line}})
			if got := fmt.Sprint(err); (tt.want == "" && err != nil) || !strings.Contains(got, tt.want) {
				t.Errorf("ReadEvents = %v, want %q", err, tt.want)
			}
		})
	}
}
