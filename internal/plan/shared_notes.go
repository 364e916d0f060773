package plan

// SharedNotes maps the parts of [Kind.Mechanism] that describe a provider in general, and not one fault, to their short
// forms. The manual describes each provider once, and uses the short forms elsewhere.
var SharedNotes = map[string]string{
	slowfsNote: "slowfs", netemNote: "", seccompNote: "", dmDelayNote: "", dmFlakeyNote: "", blockThrottleNote: "",
	perCallNote: "",
}
