package fault

import (
	"encoding/json"
	"fmt"
)

// FormatSamples returns the samples of a reading as JSON, so that a failed live test can become a table row.
func FormatSamples(r Reading) string {
	encoded, err := json.Marshal(r.Samples)
	if err != nil { // JSON has no NaN and no infinity
		return fmt.Sprintf("samples (%v): %+v", err, r.Samples)
	}
	return "samples: " + string(encoded)
}
