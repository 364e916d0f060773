package run

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// eventDataTypes maps each event type to the struct type of its data. Event types that are not listed have no data.
var eventDataTypes = map[EventType]reflect.Type{
	SliceStarted: reflect.TypeFor[SliceData](),
	NodeOOM:      reflect.TypeFor[OOMData](),
	DiskSpaceLow: reflect.TypeFor[SpaceData](),
	PolicyDenied: reflect.TypeFor[DenialData](),
	LoadStarted:  reflect.TypeFor[LoadStartData](), LoadEnded: reflect.TypeFor[LoadData](),
	CatchUpEnded: reflect.TypeFor[CatchUpData](),
	ChecksListed: reflect.TypeFor[Checklist](),
	ReplicasRead: reflect.TypeFor[ReplicaReadsData](),
	TrialStarted: reflect.TypeFor[TrialData](),

	ViolationFound: reflect.TypeFor[ViolationData](), FaultMeasured: reflect.TypeFor[MeasureData](),
	FaultChanged: reflect.TypeFor[FaultChangeData](),
	FixApplied:   reflect.TypeFor[FixData](), StoreFailed: reflect.TypeFor[FailureData](),
	LeaderChanged: reflect.TypeFor[LeaderData](), RivalsChanged: reflect.TypeFor[LeaderData](),
	NodeExited:  reflect.TypeFor[ExitData](),
	NodeStalled: reflect.TypeFor[StallData](),
	ToolExited:  reflect.TypeFor[ToolExitData](), ToolReport: reflect.TypeFor[Tool](),
	CheckRan:     reflect.TypeFor[CheckData](),
	ReplicaState: reflect.TypeFor[ReplicaData](), FinalReads: reflect.TypeFor[FinalReadsData](),
	OverheadReport: reflect.TypeFor[Overhead](),
	TriggerFired:   reflect.TypeFor[Trigger](), TriggerExpired: reflect.TypeFor[Trigger](),
	FaultHealed: reflect.TypeFor[HealData](),
	HostNoise:   reflect.TypeFor[HostData](), CacheReport: reflect.TypeFor[CacheData](),
	WireReport: reflect.TypeFor[WireData](), CallsReport: reflect.TypeFor[CallsData](),
	TrafficReport: reflect.TypeFor[TrafficData](),
	ProxyReport:   reflect.TypeFor[ProxyData](),
	WaitsReport:   reflect.TypeFor[WaitsData](),
}

// EventDataTypes returns the struct type of the data of every event type. It is nil for an event type without data.
func EventDataTypes() map[EventType]reflect.Type {
	types := map[EventType]reflect.Type{}
	for _, event := range eventTypes {
		types[event] = eventDataTypes[event]
	}
	return types
}

// Pack converts a struct to the map that [Event.Data] holds. It panics if v cannot be encoded as a JSON object.
func Pack(v any) map[string]any {
	var m map[string]any
	b, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(b, &m)
	}
	if err != nil {
		// the structs hold only numbers and strings, so this is a programming error
		panic(fmt.Sprintf("run: data of an event: %v", err))
	}
	return m
}

// Unpack decodes an event's data into the struct of its type. It drops [RetiredKeys]. Other unknown fields and missing
// required fields are errors.
func Unpack[T any](e Event) (T, error) {
	var v T
	if want := reflect.TypeFor[T](); eventDataTypes[e.Type] != want {
		return v, fmt.Errorf("data of a %s event cannot be read as %s", e.Type, want.Name())
	}
	if err := decodeData(e, &v); err != nil {
		return v, fmt.Errorf("%s: event at %d ns: %w", EventsFile, e.T, err)
	}
	return v, nil
}

// validateEventData returns an error if an event's data does not decode as [Unpack] requires, or if the event has data
// although its type has none.
func validateEventData(e Event) error {
	t, ok := eventDataTypes[e.Type]
	switch {
	case ok:
		return decodeData(e, reflect.New(t).Interface())
	case len(e.Data) > 0 && decodeData(e, &struct{}{}) != nil: // All its keys may be retired.
		return fmt.Errorf("data of %s: this event type has no data", e.Type)
	}
	return nil
}

// decodeData decodes an event's data into the struct that v points to.
func decodeData(e Event, v any) error {
	if name := firstMissingField(reflect.TypeOf(v).Elem(), e.Data); name != "" {
		return fmt.Errorf("data of %s: %s is missing", e.Type, name)
	}
	if len(e.Data) == 0 {
		return nil
	}
	b, err := json.Marshal(e.Data)
	if err != nil {
		return fmt.Errorf("data of %s: %w", e.Type, err)
	}
	if _, err := decodeStored(b, v, EventsFile, e.Type); err != nil {
		return fmt.Errorf("data of %s: %w", e.Type, err)
	}
	return nil
}

// firstMissingField returns the JSON name of the first required field of type t that the decoded JSON value lacks, or
// "" if none is missing. It also searches nested lists and structs. A field is required unless it is tagged omitempty
// or omitzero.
func firstMissingField(t reflect.Type, value any) string {
	switch t.Kind() {
	case reflect.Pointer:
		return firstMissingField(t.Elem(), value)
	case reflect.Slice:
		list, _ := value.([]any)
		for _, v := range list {
			if name := firstMissingField(t.Elem(), v); name != "" {
				return name
			}
		}
	case reflect.Struct:
		object, _ := value.(map[string]any)
		for f := range t.Fields() {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			v, present := object[name]
			switch {
			case f.Anonymous:
				name = firstMissingField(f.Type, value)
			case present:
				name = firstMissingField(f.Type, v)
			case strings.HasPrefix(options, "omit"):
				continue
			}
			if name != "" {
				return name
			}
		}
	}
	return ""
}
