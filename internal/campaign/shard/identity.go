package shard

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/inputs"
	"brownout/internal/quantity"
	"brownout/internal/run/owner"
)

// An Identity identifies the campaign (a sweep, hunt, crash test or test suite) and the shard whose results a directory
// holds.
type Identity struct {
	Name    string  `json:"name"`
	Hash    string  `json:"hash"`           // hash of the scenarios and their overrides
	Version string  `json:"version"`        // brownout's version
	Seed    *uint64 `json:"seed,omitempty"` // the campaign's seed; nil matches any seed
	Shard   Shard   `json:"shard,omitzero"`

	Inputs inputs.Hashes `json:"inputs,omitempty"` // the programs and files of the campaign
}

// Hash returns a value for [Identity.Hash].
func Hash(parts ...any) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%#v", parts)))
}

// Mismatch describes the first difference between two identities. It returns "" if both identify the same shard of the
// same campaign.
func (id Identity) Mismatch(o Identity) string {
	switch changed := id.Inputs.ChangedIn(o.Inputs); {
	case id.Name != o.Name:
		return fmt.Sprintf("it is %s, not %s", cmp.Or(id.Name, "unnamed"), cmp.Or(o.Name, "unnamed"))
	case id.Hash != o.Hash:
		return "its file or its flags, such as --set, differ"
	case id.Version != o.Version:
		return fmt.Sprintf("it was run by brownout %s, not %s", id.Version, o.Version)
	case changed != nil:
		return "it ran with another version of " + quantity.List(changed, "and")
	case id.Seed != nil && o.Seed != nil && *id.Seed != *o.Seed:
		return fmt.Sprintf("its seed is %d, not %d", *id.Seed, *o.Seed)
	case id.Shard != o.Shard:
		return fmt.Sprintf("it is shard %s, not %s", id.Shard, o.Shard)
	}
	return ""
}

// ChangesSince returns the inputs that have changed, if id is the same command as earlier. Its results are then
// outdated, and the command measures again.
func (id Identity) ChangesSince(earlier Identity) []string {
	changed := earlier.Inputs.ChangedIn(id.Inputs)
	hasOtherFlags := id.Hash != earlier.Hash && !slices.Contains(changed, inputs.Scenario)
	if id.Name != earlier.Name || id.Shard != earlier.Shard || hasOtherFlags {
		return nil
	}
	if slices.Contains(changed, inputs.Scenario) { // What it refers to has then changed with it.
		return slices.DeleteFunc(changed, func(name string) bool { return name == inputs.Referenced })
	}
	return changed
}

// NextEarlierDir returns a new name in dir for the results that are outdated.
func NextEarlierDir(dir string) string {
	for n := 1; ; n++ {
		if name := fmt.Sprint("earlier-", n); owner.Matching(dir, name) == nil {
			return name
		}
	}
}

// SetAside moves the entries of dir that match the patterns into its new subdirectory earlier. The last pattern must
// name the file that has the identity, so that a command that is killed meanwhile sets the rest aside too.
func SetAside(dir, earlier string, patterns ...string) error {
	if err := owner.MkdirAll(filepath.Join(dir, earlier), 0o755); err != nil {
		return err
	}
	for _, name := range owner.Matching(dir, patterns...) {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(dir, earlier, name)); err != nil {
			return err
		}
	}
	return nil
}
