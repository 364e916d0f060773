package plan

import "strings"

// ActsOnFiles reports whether the fault needs access to the files that its nodes write.
func (f Fault) ActsOnFiles() bool {
	if f.Kind == "process.restart" {
		return f.Params.String("data") == "lost" || f.Params.String("data") == "older"
	}
	return strings.HasPrefix(f.Kind, "disk.") || f.Kind == "power.loss"
}
