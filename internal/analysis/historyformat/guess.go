package historyformat

import "slices"

// guessModel infers two things from the first events of a file: the model, unless the user chose one, and whether
// values have versions. The first unambiguous invocation by a client decides. Lists and mutexes are recognized by their
// function names, and the default is cas-register.
func (h *History) guessModel(first []rawEvent) {
	h.modelGuessed = h.Model == ""
	for _, r := range first {
		d := r.fields
		if d == nil {
			continue
		}
		if _, client := d.process.(int64); !client || d.typ != keyword(":invoke") {
			continue
		}
		h.hasVersions = h.hasVersions || hasVersion(d)
		if h.Model == "" {
			h.Model = modelOf(d)
		}
		if h.modelGuessed && h.Model == AppendList && isWrite(d) { // a list has no writes, so :append concatenates strings
			h.Model = KV
		}
		h.keyedLists = h.Model == AppendList && d.function == keyword(":append") && d.key == nil && isList(d.value)
		// Keep looking after a read, because the invocation of a read may have the value nil in any model.
		if h.Model != "" && !isRead(d) && (h.Model != AppendList || !isKeyAndString(d)) {
			break
		}
	}
	if h.Model == "" {
		h.Model = CASRegister
	}
	h.hasVersions = h.hasVersions && (h.Model == KV || h.Model == CASRegister)
}

func isRead(d *eventFields) bool {
	return slices.Contains([]any{keyword(":read"), keyword(":r"), keyword(":get")}, d.function)
}

func isWrite(d *eventFields) bool {
	return slices.Contains([]any{keyword(":write"), keyword(":w"), keyword(":put"), keyword(":cas")}, d.function)
}

// isKeyAndString reports whether an operation's value is [key string]. Such a string may be appended either to another
// string or to a list.
func isKeyAndString(d *eventFields) bool {
	pair, _ := d.value.([]any)
	if len(pair) != 2 {
		return false
	}
	_, is := pair[1].(ednString)
	return is
}

// modelOf returns the model that a client's event belongs to, or "" if the event fits several models.
func modelOf(d *eventFields) Model {
	switch d.function {
	case keyword(":acquire"), keyword(":lock"), keyword(":release"), keyword(":unlock"):
		return Mutex
	case keyword(":append"):
		return AppendList
	}
	if d.key != nil {
		return KV
	}
	pair, _ := d.value.([]any)
	if len(pair) != 2 || pair[0] == nil || isList(pair[0]) {
		return ""
	}
	// The value is a key followed by one of: the nil of a read, the [from to] pair of a cas, or a [version value] pair.
	if pair[1] == nil || isList(pair[1]) {
		return KV
	}
	return ""
}

// hasVersion reports whether an invocation has the value [nil value], for which the completion has [version value], as
// in Jepsen's test of etcd's registers.
func hasVersion(d *eventFields) bool {
	v := d.value
	pair, _ := v.([]any)
	if len(pair) == 2 && pair[0] != nil {
		v = pair[1] // strip the key from [key value]
	}
	pair, _ = v.([]any)
	if len(pair) != 2 || pair[0] != nil {
		return false
	}
	if d.function == keyword(":cas") {
		return isList(pair[1]) // if pair[1] is not a list, this is an unversioned cas that expects nil
	}
	return !isList(pair[1])
}

func isList(v any) bool { _, is := v.([]any); return is }
