package lsm

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// Names of the security modules.
const (
	AppArmor = "AppArmor"
	SELinux  = "SELinux"
)

// A Denial is an access that a security module has refused.
type Denial struct {
	Module    string
	Profile   string // AppArmor's profile, or SELinux's context of the process
	PID       int
	Program   string
	Operation string // the denied operation, such as "open"
	Object    string // the object of the operation, such as a path; may be empty
}

// String describes the denial and a remedy.
func (d Denial) String() string {
	access := strings.TrimSpace(d.Operation + " " + d.Object)
	if d.Module == SELinux {
		return fmt.Sprintf("SELinux denied %s in %s the access %q (see ausearch -m avc)", d.Program, d.Profile, access)
	}
	return fmt.Sprintf("the AppArmor profile %s denied %s the access %q "+
		"(allow it in the profile, or unload the profile with apparmor_parser -R /etc/apparmor.d/FILE)",
		d.Profile, d.Program, access)
}

// parseDenial parses the text of an audit record of the type AVC. ok is false if the access was allowed.
func parseDenial(record string) (d Denial, ok bool) {
	fields := map[string]string{}
	for word := range strings.FieldsSeq(record) {
		if key, value, found := strings.Cut(word, "="); found {
			fields[key] = value
		}
	}
	d.PID, _ = strconv.Atoi(fields["pid"]) // the PID is 0 if no process caused the access, as for a received packet
	d.Program = decodeAuditString(fields["comm"])
	d.Object = decodeAuditString(cmp.Or(fields["path"], fields["name"], fields["capname"], fields["family"]))
	_, permissions, denied := strings.Cut(record, "avc:  denied  { ")
	switch {
	case fields["apparmor"] == `"DENIED"`:
		d.Module = AppArmor
		d.Profile = decodeAuditString(fields["profile"])
		d.Operation = decodeAuditString(fields["operation"])
	case denied && fields["permissive"] != "1":
		d.Module = SELinux
		d.Profile = fields["scontext"]
		d.Operation, _, _ = strings.Cut(permissions, " }")
	default:
		return Denial{}, false
	}
	return d, true
}

// decodeAuditString returns the string in a field of an audit record. The kernel quotes it, or writes it in hexadecimal
// if it contains a space or a special character.
func decodeAuditString(value string) string {
	if b, err := hex.DecodeString(value); err == nil {
		return string(b)
	}
	return strings.Trim(value, `"`)
}
