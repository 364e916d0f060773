package hunt

import (
	"fmt"
	"strings"
)

// UseProcessFaults adds faults that target only the process with the given name on a replica. Call it after
// [Generator.UseExtraFaults].
func (d *Generator) UseProcessFaults(name string) {
	if strings.ContainsAny(name, "{}") { // Braces in the name would be parsed as a template placeholder.
		return
	}

	const family = "one process"
	on := fmt.Sprintf("on: {who}, process: %q", name)
	d.extraTemplates = append(d.extraTemplates, d.supportedTemplates([]faultTemplate{
		{family, "process.pause", on + ", length: {for}", minFaultLength},
		{family, "process.kill", on + ", restart: {for}", minFaultLength},
		{family, "process.term", on + ", restart: {for}", minFaultLength},
	})...)
}
