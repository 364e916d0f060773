package campaigns

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/campaign/profile"
)

// --fault takes the same values in hunt and in profile: a kind such as disk.delay, a family such as disk, or the short
// name that a profile's tables use, such as fsync.

// filterSelects reports whether the values of --fault name a kind of fault.
func filterSelects(filter []string, kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return slices.ContainsFunc(filter, func(name string) bool {
		profiled, _ := profile.LookupFault(name)
		return name == kind || name == family || profiled.Kind == kind
	})
}

// selectProfileFaults returns the short names of the faults of a profile that the values of --fault name.
func selectProfileFaults(filter []string) ([]string, error) {
	var names []string
	for _, value := range filter {
		before := len(names)
		for _, f := range profile.Faults {
			if filterSelects([]string{value}, f.Kind) {
				names = append(names, f.Name)
			}
		}
		if len(names) == before {
			return nil, fmt.Errorf("--fault %q: a profile varies only %s", value, profileFaultKinds())
		}
	}
	return names, nil
}

// profileFaultKinds lists the kinds of fault that a profile varies.
func profileFaultKinds() string {
	var kinds []string
	for _, f := range profile.Faults {
		kinds = append(kinds, f.Kind)
	}
	return strings.Join(kinds, ", ")
}
