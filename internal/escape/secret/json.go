package secret

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

var (
	// inputFields are the fields of scenarios and plans whose text is passed to a user's program.
	inputFields = strings.Fields(`command commands shell init setup checks env files content client ready leader metrics
		client_api auth config exec run node verify requests headers`)
	// freeTextFields are the fields other than inputFields that hold free text.
	freeTextFields = strings.Fields(`argv set a b description warnings text output error why first_error log reason requested
		tail brief caveat remedy log_error request_error`)
	// identifierFields are never masked, because the files of a run use them to refer to each other.
	identifierFields = strings.Fields("schema run scenario scenario_hash sweep_hash hash sha256 type kind node group phase verdict")
)

// IsProgramInputField reports whether the field at a path in a scenario or plan is passed to a user's program, and so
// may declare secrets.
func IsProgramInputField(path []string) bool { return containsAnyKey(path, inputFields) }

// IsLoginField reports whether path leads to the password or the token in target.auth.
func IsLoginField(path []string) bool {
	n := len(path)
	return n >= 2 && path[n-2] == "auth" && (path[n-1] == "password" || path[n-1] == "token")
}

// IsFreeTextField reports whether the field at a path holds free text, such as a command or a message.
func IsFreeTextField(path []string) bool {
	return containsAnyKey(path, inputFields) || containsAnyKey(path, freeTextFields)
}

func containsAnyKey(path, keys []string) bool {
	return slices.ContainsFunc(path, func(key string) bool { return slices.Contains(keys, key) })
}

// AddFromPlanJSON adds to s the secrets that are declared in a JSON plan, in the fields for which [IsProgramInputField]
// is true.
func (s *Set) AddFromPlanJSON(doc []byte) {
	rewriteStrings(doc, func(path []string, f Field) string {
		if IsProgramInputField(path) {
			s.AddFromField(f)
			s.AddFromRequest(f)
		}
		return f.Text
	})
}

// MaskJSON masks the string values of a JSON document. Its keys, numbers and layout are unchanged.
func MaskJSON(doc []byte) []byte {
	s := registeredSet()
	if s.Len() == 0 {
		return doc
	}
	return rewriteStrings(doc, func(path []string, f Field) string {
		switch {
		case slices.Contains(identifierFields, f.Name) && !slices.Contains(path, "env"):
			return f.Text
		case f.Name == "content" && s.Has(strings.TrimRight(f.Text, "\r\n")): // the content of a Compose secret file
			return Placeholder
		case slices.Equal(path[1:], []string{"expect", "", "text"}): // the judge parses a plan's expectations
			return MaskOutput(maskLabels(f.Text))
		case IsFreeTextField(path):
			return Replace(f.Text, s.findInFreeText(f), maskSpan)
		}
		f.Name = "" // Here a field named "key" holds a key of the store under test, not a secret.
		return Replace(f.Text, s.Find(f, false), maskSpan)
	})
}

// rewriteStrings replaces each string value of a valid JSON document with the result of replace. path holds the key at
// each level, and "" for a list.
func rewriteStrings(doc []byte, replace func(path []string, f Field) string) []byte {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	path := []string{""}
	var before []string
	done := 0
	for i := 0; i < len(doc); i++ {
		switch doc[i] {
		case '{', '[':
			path = append(path, "")
			before = nil
		case '}', ']':
			path = path[:max(1, len(path)-1)]
		case '"':
			start := i
			for i++; i < len(doc) && doc[i] != '"'; i++ {
				if doc[i] == '\\' {
					i++
				}
			}
			var text string
			if i >= len(doc) || json.Unmarshal(doc[start:i+1], &text) != nil {
				continue
			}
			if bytes.HasPrefix(bytes.TrimLeft(doc[i+1:], " \t\r\n"), []byte(":")) {
				path[len(path)-1] = text
				before = nil
				continue
			}
			field := Field{Name: path[len(path)-1], Before: before, Text: text, Secret: IsLoginField(path)}
			if masked := replace(path, field); masked != text {
				out.Write(doc[done:start])
				_ = enc.Encode(masked) // a string always encodes
				out.Truncate(out.Len() - 1)
				done = i + 1
			}
			before = append(before, text)
		}
	}
	if done == 0 {
		return doc
	}
	return append(out.Bytes(), doc[done:]...)
}
