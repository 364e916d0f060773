package foreign

import "slices"

// guess finds out from the events at a file's beginning what is not said: the model, and whether
// values have versions. The first client's event that tells decides. A cas-register's words are
// the most usual, and a list's and a mutex' are their own.
func (h *History) guess(first []record) {
	h.guessed = h.Model == ""
	for _, r := range first {
		d, _ := r.value.(dict)
		if _, client := d[":process"].(int64); !client || d[":type"] != keyword(":invoke") {
			continue
		}
		h.versions = h.versions || hasVersion(d)
		if h.Model == "" {
			h.Model = h.modelOf(d)
		}
		if h.guessed && h.Model == AppendList && isWrite(d) { // a list has none: texts are joined
			h.Model = KV
		}
		h.pairs = h.Model == AppendList && d[":f"] == keyword(":append") && d[":key"] == nil && isList(d[":value"])
		if h.Model != "" && !isRead(d) && (h.Model != AppendList || !isText(d)) { // a read may ask with nil, whatever the others have
			break
		}
	}
	if h.Model == "" {
		h.Model = CASRegister
	}
	h.versions = h.versions && (h.Model == KV || h.Model == CASRegister)
}

func isRead(d dict) bool {
	return slices.Contains([]any{keyword(":read"), keyword(":r"), keyword(":get")}, d[":f"])
}

func isWrite(d dict) bool {
	return slices.Contains([]any{keyword(":write"), keyword(":w"), keyword(":put"), keyword(":cas")}, d[":f"])
}

// isText reports whether an operation has a key and a text, which may be appended to another text
// or to a list.
func isText(d dict) bool {
	pair, _ := d[":value"].([]any)
	if len(pair) != 2 {
		return false
	}
	_, is := pair[1].(str)
	return is
}

// modelOf says of what model a client's event is, empty if several have such.
func (h *History) modelOf(d dict) Model {
	switch d[":f"] {
	case keyword(":acquire"), keyword(":lock"), keyword(":release"), keyword(":unlock"):
		return Mutex
	case keyword(":append"):
		return AppendList
	}
	if d[":key"] != nil {
		return KV
	}
	pair, _ := d[":value"].([]any)
	if len(pair) != 2 || pair[0] == nil || isList(pair[0]) {
		return ""
	}
	if pair[1] == nil || isList(pair[1]) { // a read, a cas or a value with its version of one of many keys
		return KV
	}
	if h.Format == JepsenLog && d[":f"] == keyword(":write") { // a register's values are hardly ever lists
		return KV
	}
	return ""
}

// hasVersion reports whether an operation asks with [nil value], where its answer has
// [version value], as in Jepsen's test of etcd's registers.
func hasVersion(d dict) bool {
	v := d[":value"]
	pair, _ := v.([]any)
	if len(pair) == 2 && pair[0] != nil {
		v = pair[1] // of a key
	}
	pair, _ = v.([]any)
	if len(pair) != 2 || pair[0] != nil {
		return false
	}
	if d[":f"] == keyword(":cas") {
		return isList(pair[1]) // else a cas from nil
	}
	return !isList(pair[1])
}

func isList(v any) bool { _, is := v.([]any); return is }

// startsAsZero reports the register of Knossos.
func (h *History) startsAsZero() bool {
	return (h.Format == EDN || h.Format == JepsenJSON) && h.Model == CASRegister && !h.versions
}
