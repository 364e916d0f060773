package run

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// RetiredKeys lists the keys that earlier versions stored, and that no struct has any longer. The readers of this
// package drop them, and refuse every other unknown key.
//
// A row discards the stored value. If the value still matters, keep its field and convert it, as [Result.Upgrade] does.
var RetiredKeys = []StoredKey{
	{File: EventsFile, Event: "keys.dropped"},
	{File: EventsFile, Event: LoadEnded, Path: "extra_requests.store_was_full"},
	{File: ResultFile, Path: "load.extra_requests.store_was_full"},
	{File: "crashtest.json", Path: "stuck.survivable"},
	{File: "hunt.json", Path: "fault_set"},
	{File: "hunt.json", Path: "stuck.survivable"},
}

// A StoredKey names a JSON key of a stored file.
type StoredKey struct {
	File  string    // the file's name, such as "hunt.json"
	Event EventType // if set, Path is relative to the data of such an event
	// Path joins the keys from the top of the document with dots, as in "faults.why". A list adds nothing to it, and
	// "*" stands for every key of a map. An empty Path stands for the whole event.
	Path string
}

// isRetiredEvent reports whether events of this type are no longer read.
func isRetiredEvent(event EventType) bool {
	return event != "" && slices.Contains(RetiredKeys, StoredKey{File: EventsFile, Event: event})
}

// decodeStored decodes the first JSON value of text into v, and returns the offset at which decoding ended. Unknown
// keys are errors unless they are retired. event is empty unless text is the data of an event.
func decodeStored(text []byte, v any, file string, event EventType) (end int64, err error) {
	end, err = decodeStrictly(text, v)
	if err == nil {
		return end, nil
	}

	var paths [][]string
	for _, key := range RetiredKeys {
		if key.File == file && key.Event == event {
			paths = append(paths, strings.Split(key.Path, "."))
		}
	}
	if paths == nil {
		return end, err
	}

	eraser := keyEraser{in: json.NewDecoder(bytes.NewReader(text)), out: bytes.Clone(text)}
	eraser.in.UseNumber()
	if eraser.eraseInValue(paths) != nil {
		return end, err // The text is malformed, and the first error says where.
	}
	return decodeStrictly(eraser.out, v)
}

func decodeStrictly(text []byte, v any) (end int64, err error) {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	err = dec.Decode(v)
	return dec.InputOffset(), err
}

// A keyEraser overwrites members of JSON objects with spaces. The rest of the text keeps its offsets, so that an error
// in it is reported at its line in the file.
type keyEraser struct {
	in  *json.Decoder
	out []byte // a copy of the text that in reads
}

// eraseInValue reads the next value, and erases the members at the given paths below it.
func (e keyEraser) eraseInValue(paths [][]string) error {
	if len(paths) == 0 {
		return e.in.Decode(new(json.RawMessage))
	}

	token, err := e.in.Token()
	switch token {
	case json.Delim('{'):
		err = e.eraseInMembers(paths)
	case json.Delim('['):
		for err == nil && e.in.More() {
			err = e.eraseInValue(paths)
		}
	default:
		return err
	}
	if err != nil {
		return err
	}

	_, err = e.in.Token() // the closing bracket
	return err
}

// eraseInMembers reads the members of an object, up to its closing bracket.
func (e keyEraser) eraseInMembers(paths [][]string) error {
	keptAny := false
	for e.in.More() {
		start := e.in.InputOffset() // More has skipped white space, so this is the comma before the member, if any.
		key, err := e.in.Token()
		if err != nil {
			return err
		}

		var below [][]string
		isRetired := false
		for _, path := range paths {
			switch {
			case path[0] != key && path[0] != "*":
			case len(path) == 1:
				isRetired = true
			default:
				below = append(below, path[1:])
			}
		}
		if err := e.eraseInValue(below); err != nil {
			return err
		}

		member := e.out[start:e.in.InputOffset()]
		if isRetired {
			copy(member, bytes.Repeat([]byte(" "), len(member)))
			continue
		}
		if !keptAny && member[0] == ',' {
			member[0] = ' '
		}
		keptAny = true
	}
	return nil
}
