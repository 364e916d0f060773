package httpclient

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"brownout/internal/target/jsonfield"
)

// A Detail is the number of levels of a JSON body that a [Form] covers.
type Detail int

// The more the content of correct responses varies, the less of it can be compared.
const (
	Outline   Detail = 0 // no content, for a response that returns data
	TopLevel  Detail = 1
	AllLevels Detail = 5
)

// maxTraits limits the fields and the words of a [Form].
const maxTraits = 1000

// A Form is what a response looks like, apart from ids and times.
type Form struct {
	Status    int  `json:"status"`
	IsMarkup  bool `json:"markup,omitempty"` // the body is HTML or XML
	HasErrors bool `json:"errors,omitempty"` // the body has the field error or errors, as in GraphQL and JSON-RPC
	// Parts lists the JSON fields that are neither null nor false, or the parts of a redirect's target. It is sorted.
	Parts []string `json:"parts,omitempty"`
	// Words lists the words of a text, or the values of the JSON fields. It is sorted.
	Words []string `json:"words,omitempty"`
}

// Form returns the form of the response.
func (r Response) Form(detail Detail) Form {
	f := Form{Status: r.Status}
	if r.isRedirect() {
		f.addLocation(r.Header.Get("Location"))
	} else {
		f.addBody(bytes.TrimSpace(r.Body), detail)
	}

	slices.Sort(f.Parts)
	slices.Sort(f.Words)
	f.Words = slices.Compact(f.Words)
	return f
}

// addLocation adds the path and the query of a redirect's target. The host is left out, because it may name the node.
func (f *Form) addLocation(location string) {
	u, err := url.Parse(location)
	if err != nil {
		return
	}

	query := u.Query()
	names := slices.Sorted(maps.Keys(query))
	segments := strings.Split(strings.Trim(u.Path, "/"), "/")
	f.Parts = append(f.Parts, fmt.Sprint(len(segments), " segments and the query ", names))
	for _, name := range names {
		segments = append(segments, query.Get(name))
	}

	for i, segment := range segments {
		switch {
		case isNumber(segment):
			f.Parts = append(f.Parts, fmt.Sprint(i, " is a number"))
		case hasDigit(segment): // A random id may happen to have no digit.
			f.Words = append(f.Words, fmt.Sprint(i, " is an id"))
		default:
			f.Parts = append(f.Parts, fmt.Sprint(i, "=", segment))
		}
	}
}

func (f *Form) addBody(body []byte, detail Detail) {
	f.IsMarkup = bytes.HasPrefix(body, []byte("<"))
	if detail == Outline && !bytes.Contains(body, []byte(`"error`)) { // Parsing would add to every read's latency.
		return
	}

	doc, err := jsonfield.Parse(body)
	f.HasErrors = isErrorField(doc, "error") || isErrorField(doc, "errors")
	if root, _ := doc.Lookup("."); err == nil && detail != Outline {
		f.addValue("", root, detail)
	} else if detail == AllLevels {
		f.addText(string(body))
	}
}

// isErrorField reports whether a field describes an error. A number is more likely a statistic.
func isErrorField(doc jsonfield.Document, name string) bool {
	text, _ := doc.Text(name)
	return !isEmptyField(doc, name) && !isNumber(text)
}

// addValue adds the JSON value at a path, and the given number of levels below it.
func (f *Form) addValue(path string, value any, levels Detail) {
	if levels < 0 || len(f.Parts)+len(f.Words) >= maxTraits {
		return
	}
	_, isNumeric := value.(json.Number)
	isBareID := isNumeric && path == "" // a text of hexadecimal digits is sometimes valid JSON
	if value != nil && value != false && !isBareID {
		f.Parts = append(f.Parts, path)
	}

	word := ""
	switch v := value.(type) {
	case map[string]any:
		names := slices.Sorted(maps.Keys(v))
		for _, name := range names {
			f.addValue(path+"."+name, v[name], levels-1)
		}
		word = fmt.Sprint(len(names), " fields")
	case []any:
		if len(v) > 0 {
			f.addValue(path+".0", v[0], levels-1)
			word = "items"
		}
	default:
		if text := fmt.Sprint(v); !hasDigit(text) || text == "0" || isCodeField(path) {
			word = text
		}
	}
	f.Words = append(f.Words, path+"="+word)
}

// isCodeField reports whether a field's digits state an outcome, and not an id, a time or a count.
func isCodeField(path string) bool {
	path = strings.ToLower(path)
	return strings.HasSuffix(path, "code") || strings.HasSuffix(path, "status")
}

func (f *Form) addText(text string) {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	words := map[string]bool{}
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if !hasDigit(word) && len(words) < maxTraits {
			words[word] = true
		}
	}

	// The count tells "saved" from "not saved".
	f.Words = append(slices.Collect(maps.Keys(words)), fmt.Sprint(len(words), " words"))
}

// hasOutlineOf reports whether two forms agree in everything but their content.
func (f Form) hasOutlineOf(other Form) bool {
	return f.Status/100 == other.Status/100 && f.IsMarkup == other.IsMarkup && f.HasErrors == other.HasErrors
}

// hasTellingStatus reports whether the status alone says how the request ended. Applications also send 200 and
// redirects for a refusal.
func (f Form) hasTellingStatus() bool {
	return (f.Status/100 == 2 && f.Status != http.StatusOK) || f.Status == http.StatusNotModified
}

func hasDigit(text string) bool { return strings.ContainsAny(text, "0123456789") }
func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }
