package plan

// SharedNotes maps each general description of a provider that occurs in [Kind.Mechanism] to a short replacement. The
// manual describes each provider once, and uses the replacements elsewhere.
var SharedNotes = map[string]string{
	slowfsNote: "slowfs", netemNote: "", seccompNote: "", dmDelayNote: "", dmFlakeyNote: "", blockThrottleNote: "",
	perCallNote: "",
}
