package payload

import "time"

// StallAfter separates lag from a stall. After the load, a watcher or consumer must reach a marker. It has stalled if
// it makes no progress for this long after the store acknowledged the marker.
const StallAfter = 30 * time.Second
