package payload

import "time"

// StallTimeout is how long a watcher or consumer may make no progress before it counts as stalled and not merely
// lagging. After the load, each watcher or consumer must reach a marker write. The time counts from when the store
// acknowledged the marker.
const StallTimeout = 30 * time.Second
