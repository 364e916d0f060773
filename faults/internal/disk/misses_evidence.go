package disk

import (
	"slices"

	"brownout/internal/faultfs"
)

// describeMisses returns a suffix for the message about a file pattern that selected nothing. It lists the calls that
// the node did make, beginning with those of the fault's class.
func describeMisses(misses []faultfs.Miss, class faultfs.Op) string {
	if len(misses) == 0 {
		return ""
	}

	var ofClass, others []string
	for _, miss := range misses {
		call := miss.Name + " of " + miss.File
		if faultfs.ClassOf(miss.Name) == class {
			ofClass = append(ofClass, call)
		} else {
			others = append(others, call)
		}
	}
	return "; the node's calls were " + joinFirstFew(slices.Concat(ofClass, others))
}
