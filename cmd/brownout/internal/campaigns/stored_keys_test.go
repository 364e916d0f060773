package campaigns

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/crashtest"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/suite"
	"brownout/internal/campaign/sweep"
	"brownout/internal/campaign/whatif"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// storedKeysFile lists every key that brownout has ever stored, one on each line. It only grows.
const storedKeysFile = "testdata/stored_keys.txt"

// storedTypes has the type of each JSON file that brownout reads back, and of the raw JSON in such a file.
// history.jsonl is absent, because it has a decoder of its own, which drops no key.
var storedTypes = map[run.StoredKey]reflect.Type{
	{File: run.ManifestFile}:                    reflect.TypeFor[run.Manifest](),
	{File: run.PlanFile}:                        reflect.TypeFor[plan.Plan](),
	{File: run.ResultFile}:                      reflect.TypeFor[run.Result](),
	{File: run.EventsFile}:                      reflect.TypeFor[run.Event](),
	{File: run.TelemetryFile}:                   reflect.TypeFor[run.Sample](),
	{File: run.StacksFile}:                      reflect.TypeFor[run.StackSample](),
	{File: run.RequestsFile}:                    reflect.TypeFor[run.RequestSample](),
	{File: run.LogMarksFile}:                    reflect.TypeFor[nodelog.Mark](),
	{File: run.CleanupFile}:                     reflect.TypeFor[run.HostChange](),
	{File: run.FileOpsFile}:                     reflect.TypeFor[run.FileOp](),
	{File: run.WhatIfFile}:                      reflect.TypeFor[whatif.Ranking](),
	{File: suite.StateFile}:                     reflect.TypeFor[suite.State](),
	{File: sweep.StateFile}:                     reflect.TypeFor[sweep.State](),
	{File: sweep.TrialsFile}:                    reflect.TypeFor[sweep.Trial](),
	{File: sweep.TrialsFile, Path: "details"}:   reflect.TypeFor[profile.Observation](),
	{File: profile.StateFile}:                   reflect.TypeFor[sweep.State](),
	{File: profile.StateFile, Path: "settings"}: reflect.TypeFor[profile.Settings](),
	{File: compare.File}:                        reflect.TypeFor[compare.Experiment](),
	{File: hunt.ReportFile}:                     reflect.TypeFor[hunt.Report](),
	{File: crashtest.ReportFile}:                reflect.TypeFor[crashtest.Report](),
	{File: "merge.json"}:                        reflect.TypeFor[execute.MergeRecord](),
}

func TestGeneratedListHasEveryStoredKey(t *testing.T) {
	listed := readListedKeys(t)
	all := keysOfStructs()
	maps.Copy(all, listed)
	if len(all) == len(listed) {
		return
	}
	if os.Getenv("BROWNOUT_GENERATE") == "" {
		t.Fatalf("%s lacks new keys of the stored structs; run make generate", storedKeysFile)
	}

	var lines []string
	for key := range all {
		source := strings.TrimSuffix(key.File+":"+string(key.Event), ":")
		lines = append(lines, strings.TrimSpace(source+" "+key.Path)+"\n")
	}
	slices.Sort(lines)
	if err := os.WriteFile(storedKeysFile, []byte(strings.Join(lines, "")), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestEveryStoredKeyIsReadOrRetired(t *testing.T) {
	current := keysOfStructs()
	for key := range readListedKeys(t) {
		isRetired := slices.ContainsFunc(run.RetiredKeys, func(row run.StoredKey) bool { return covers(row, key) })
		if !current[key] && !isRetired {
			t.Errorf("users' files may have a key that no struct has; restore its field, or add to run.RetiredKeys:\n"+
				"{File: %q, Event: %q, Path: %q},", key.File, key.Event, key.Path)
		}
	}
}

func TestRetiredKeysWereStoredAndAreNotReused(t *testing.T) {
	listed := readListedKeys(t)
	current := keysOfStructs()
	for _, row := range run.RetiredKeys {
		if !listed[row] {
			t.Errorf("%+v is retired, but not in %s; correct the row", row, storedKeysFile)
		}
		if current[row] {
			t.Errorf("%+v is retired, but a struct has it; give that field another key", row)
		}
	}
}

// covers reports whether key is outer, or lies below it.
func covers(outer, key run.StoredKey) bool {
	isBelow := outer.Path == "" || strings.HasPrefix(key.Path+".", outer.Path+".")
	return key.File == outer.File && key.Event == outer.Event && isBelow
}

type keySet map[run.StoredKey]bool

// readListedKeys parses [storedKeysFile]. A line is "FILE PATH", "FILE:EVENT PATH" or "FILE:EVENT".
func readListedKeys(t *testing.T) keySet {
	text, err := os.ReadFile(storedKeysFile)
	if err != nil {
		t.Fatal(err)
	}

	keys := keySet{}
	for line := range strings.Lines(string(text)) {
		source, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		file, event, _ := strings.Cut(source, ":")
		keys[run.StoredKey{File: file, Event: run.EventType(event), Path: path}] = true
	}
	return keys
}

// keysOfStructs returns the keys that this version reads.
func keysOfStructs() keySet {
	keys := keySet{}
	for root, t := range storedTypes {
		keys.addBelow(root, t, nil)
	}
	for event, t := range run.EventDataTypes() {
		root := run.StoredKey{File: run.EventsFile, Event: event}
		keys[root] = true
		keys.addBelow(root, t, nil)
	}
	return keys
}

// addBelow adds the keys inside a value of type t that is stored at parent. enclosing lists the structs around the
// value. A recursive type is followed into itself once, so retiring its key at a greater depth takes further rows.
func (keys keySet) addBelow(parent run.StoredKey, t reflect.Type, enclosing []reflect.Type) {
	if t == nil || t.Implements(reflect.TypeFor[json.Marshaler]()) {
		return
	}
	if first := slices.Index(enclosing, t); first >= 0 && slices.Contains(enclosing[first+1:], t) {
		return
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		keys.addBelow(parent, t.Elem(), enclosing)
	case reflect.Map:
		keys.addBelow(childOf(parent, "*"), t.Elem(), enclosing)
	case reflect.Struct:
		enclosing = append(enclosing, t)
		for field := range t.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if field.Anonymous && name == "" {
				keys.addBelow(parent, field.Type, enclosing)
			} else if field.IsExported() && name != "-" {
				key := childOf(parent, cmp.Or(name, field.Name))
				keys[key] = true
				keys.addBelow(key, field.Type, enclosing)
			}
		}
	}
}

func childOf(key run.StoredKey, name string) run.StoredKey {
	key.Path = strings.TrimPrefix(key.Path+"."+name, ".")
	return key
}
