package payload

import "time"

// StallAfter is how long a watcher or consumer may make no progress before it counts as stalled and not merely lagging.
// After the load, each watcher or consumer must reach a marker write. The time counts from when the store acknowledged
// the marker.
const StallAfter = 30 * time.Second
