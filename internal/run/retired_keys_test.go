package run

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// retire replaces the table of retired keys until the test ends.
func retire(t testing.TB, keys ...StoredKey) {
	before := RetiredKeys
	t.Cleanup(func() { RetiredKeys = before })
	RetiredKeys = keys
}

type storedDocument struct {
	Seed   uint64                    `json:"seed,omitempty"`
	List   []storedDocument          `json:"list,omitempty"`
	ByName map[string]storedDocument `json:"by_name,omitempty"`
}

func TestReadJSONDropsOnlyRetiredKeys(t *testing.T) {
	retire(t,
		StoredKey{File: "d.json", Path: "old"},
		StoredKey{File: "d.json", Path: "older"},
		StoredKey{File: "d.json", Path: "list.gone"},
		StoredKey{File: "d.json", Path: "by_name.*.lost"},
		StoredKey{File: "other.json", Path: "foreign"},
	)
	for _, tt := range []struct{ name, in, want string }{
		{"the only key", `{"old":1}`, `{}`},
		{"the first keys", "{ \"old\":1 ,\n\"older\":[{}] ,\n\"seed\":2}", `{"seed":2}`},
		{"a key in the middle", `{"seed":2,"old":{"a":"},"},"list":[{}]}`, `{"seed":2,"list":[{}]}`},
		{"the last key", `{"seed":18446744073709551615,"old":null}`, `{"seed":18446744073709551615}`},
		{"in a list", `{"list":[{"gone":1},null,{"seed":2,"gone":1}]}`, `{"list":[{},{},{"seed":2}]}`},
		{"in a map", `{"by_name":{"a.b":{"lost":1},"old":{}}}`, `{"by_name":{"a.b":{},"old":{}}}`},
		{"another unknown key", "{\"old\":[\n],\n\"new\":1}", `d.json:3: json: unknown field "new"`},
		{"too deep", `{"list":[{"old":1}]}`, `d.json:1: json: unknown field "old"`},
		{"too high", `{"gone":1}`, `d.json:1: json: unknown field "gone"`},
		{"retired in another file", `{"foreign":1}`, `d.json:1: json: unknown field "foreign"`},
		{"a wrong type", "{\"old\":[\n],\n\"seed\":\"x\"\n}", "d.json:3: json: cannot unmarshal string"},
		{"a malformed value", "{\"seed\":1,\n\"old\":[}\n}", "d.json:2: invalid character"},
		{"a truncated file", "{\"old\":1,\n\"seed\":2", "d.json:2: the file is truncated"},
		{"two documents", "{\"old\":\n1}\n{}", "d.json:2: trailing data after the document"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var d storedDocument
			err := ReadJSON(newFSWithFile("d.json", tt.in), "d.json", &d)
			got, _ := json.Marshal(d)
			if err != nil {
				got = []byte(err.Error())
			}
			if !strings.HasPrefix(string(got), tt.want) {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestReadEventsDropsRetiredKeysAndEvents(t *testing.T) {
	retire(t,
		StoredKey{File: EventsFile, Path: "color"},
		StoredKey{File: EventsFile, Event: LeaderChanged, Path: "old"},
		StoredKey{File: EventsFile, Event: Note, Path: "last"},
		StoredKey{File: EventsFile, Event: "gone"},
	)
	const stored = `{"t_ns":1,"type":"gone","data":{"any":1}}
{"t_ns":2,"type":"leader","color":"red","data":{"old":1,"term":7}}
{"t_ns":3,"type":"note","data":{"last":1}}
`
	events, err := ReadEvents(newFSWithFile(EventsFile, stored))
	if err != nil || len(events) != 2 {
		t.Fatalf("ReadEvents = %+v, %v", events, err)
	}
	if data, err := Unpack[LeaderData](events[0]); err != nil || data.Term != 7 {
		t.Errorf("Unpack = %+v, %v", data, err)
	}

	for line, want := range map[string]string{
		`{"type":"leader","old":1}`:                     `json: unknown field "old"`,
		`{"type":"leader","data":{"color":1,"term":7}}`: `data of leader: json: unknown field "color"`,
		`{"type":"note","data":{"old":1}}`:              "data of note: this event type has no data",
		`{"type":"new"}`:                                `unknown event type "new"`,
		`{"t_ns":4}`:                                    `unknown event type ""`,
	} {
		_, err := ReadEvents(newFSWithFile(EventsFile, stored+line))
		if fmt.Sprint(err) != "events.jsonl:4: "+want {
			t.Errorf("%s: got %v, want %s in line 4", line, err, want)
		}
	}
}

func FuzzErasingAKeyEqualsDeletingIt(f *testing.F) {
	f.Add(`{"old":1, "a":{"old":2}, "old":[3]}`)
	f.Add("{\n\"old\" : \"\\\"\" , \"o\\u006cd\":{} , \"b\":1e999 }")
	f.Fuzz(func(t *testing.T, text string) {
		var want, got map[string]json.RawMessage
		if json.Unmarshal([]byte(text), &want) != nil {
			return
		}
		delete(want, "old")

		eraser := keyEraser{in: json.NewDecoder(strings.NewReader(text)), out: []byte(text)}
		if err := eraser.eraseInValue([][]string{{"old"}}); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(eraser.out, &got); err != nil || !cmp.Equal(want, got) {
			t.Errorf("%q became %q: %v", text, eraser.out, err)
		}
	})
}
