package plan

// SharedNotes are the parts of [Kind.Mechanism] that describe a provider and not one fault. The manual describes each
// provider once, and replaces these parts with their short forms.
var SharedNotes = map[string]string{
	slowfsNote: "slowfs", netemNote: "", seccompNote: "", dmDelayNote: "", dmFlakeyNote: "", blockThrottleNote: "",
	perCallNote: "",
}
