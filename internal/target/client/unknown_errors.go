package client

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"brownout/internal/history"
)

// optionUnknownErrors is the client option that holds [UnknownErrors] as JSON.
const optionUnknownErrors = "unknown_errors"

// UnknownErrors lists the error replies after which a scenario declares the outcome of a write unknown, whatever they
// mean in the protocol. An entry matches a reply that contains it. In an entry, * stands for any text.
type UnknownErrors []string

// UnknownErrorsOf returns the list that [UnknownErrors.AddTo] has added to client options, or nil.
func UnknownErrorsOf(options map[string]string) (u UnknownErrors) {
	_ = json.Unmarshal([]byte(options[optionUnknownErrors]), &u) // The option is either absent or valid.
	return u
}

// AddTo returns client options that include the list.
func (u UnknownErrors) AddTo(options map[string]string) map[string]string {
	if len(u) == 0 {
		return options
	}

	text, _ := json.Marshal(u) // Strings cannot fail to encode.
	out := map[string]string{optionUnknownErrors: string(text)}
	maps.Copy(out, options)
	return out
}

// Covers reports whether a is the attempt of a write that got one of the listed replies.
func (u UnknownErrors) Covers(req history.Request, a Attempt) bool {
	if len(u) == 0 || a.Err == nil || a.Unsent || req.Kind.IsRead() {
		return false
	}
	if _, gotNoReply := errors.AsType[*NoAnswerError](a.Err); gotNoReply {
		return false
	}

	reply := a.Err.Error()
	return slices.ContainsFunc(u, func(entry string) bool { return containsPattern(reply, entry) })
}

// apply returns a, with an unknown outcome if the list covers it.
func (u UnknownErrors) apply(req history.Request, a Attempt) Attempt {
	if u.Covers(req, a) {
		a.Result = OutcomeUnknown
	}
	return a
}

func containsPattern(text, pattern string) bool {
	for part := range strings.SplitSeq(pattern, "*") {
		_, rest, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = rest
	}
	return true
}
