# The true causes of the incidents in scenarios/, written down before any of them was diagnosed.
#
# n1 is the application or the database, and n2 is the service that n1 calls. Each cause lists the answers that are
# equally right, as CULPRIT@NODE. A slow link may be reported at either end. A slow service may be reported as the
# caller's "downstream", or as the service's own wait. "functions" lists the application's functions of which the
# diagnosis should name one. For a lock, these are the function that waits and the function that holds the lock.

- name: go-price-refresh
  runtime: Go
  event: A background refresh holds the write lock of a price cache while it loads the prices.
  causes: [{answers: [locks@n1], functions: [lookUpPrice, refreshPrices]}]
  remedy: hold the lock for less time, or swap in a snapshot
- name: go-report-drains-pool
  runtime: Go
  event: A report job borrows every connection of the pool, while the service behind the pool stays fast.
  causes: [{answers: [locks@n1], functions: [borrowConnection, queryInventory, runReport]}]
  remedy: enlarge the pool, or hold its connections for less time
- name: go-password-cost
  runtime: Go
  event: A new setting multiplies the rounds of the password hash.
  causes: [{answers: [cpu@n1], functions: [hashPassword]}]
  remedy: do less work in the function, or add CPUs
- name: go-xml-invoice
  runtime: Go
  event: Invoices grow to thousands of lines, and each request encodes one as XML.
  causes: [{answers: [serialization@n1], functions: [renderInvoice]}]
  remedy: encode less, or use a cheaper format
- name: go-memory-limit
  runtime: Go
  event: The soft memory limit falls to the size of the live heap, so the garbage collector runs all the time.
  causes: [{answers: [gc@n1]}]
  remedy: give the heap more headroom, or allocate less
- name: go-audit-volume
  runtime: Go
  event: The volume of an audit log gets slow, and requests queue on the log's mutex behind each fsync.
  causes: [{answers: [disk@n1]}]
  remedy: repair or replace the disk, or batch the fsyncs
- name: go-password-cost-and-slow-service
  runtime: Go
  event: The password hash gets more rounds while the service that each request calls gets slow.
  causes:
    - {answers: [cpu@n1], functions: [hashPassword]}
    - {answers: [downstream@n1, downstream@n2, blocked@n2]}
  remedy: do less work in the function; repair the called service

- name: java-token-rotation
  runtime: Java
  event: A background thread backs off between retries inside the monitor that guards an access token.
  causes: [{answers: [locks@n1], functions: [currentToken, rotateToken]}]
  remedy: hold the lock for less time
- name: java-session-bloat
  runtime: Java
  event: Sessions grow to thousands of objects, and each request writes one with ObjectOutputStream.
  causes: [{answers: [serialization@n1], functions: [encodeSession]}]
  remedy: encode less, or use a cheaper format
- name: java-heap-leak
  runtime: Java
  event: A leak fills the old generation, so that full collections follow each other.
  causes: [{answers: [gc@n1]}]
  remedy: enlarge the heap, or retain and allocate less
- name: java-fuzzy-search
  runtime: Java
  event: A feature flag makes each search compute the edit distance to every product name.
  causes: [{answers: [cpu@n1], functions: [editDistance, searchProducts]}]
  remedy: do less work in the function, or add CPUs
- name: java-cpu-limit
  runtime: Java
  event: A deployment lowers the container's CPU limit to about the mean usage.
  causes: [{answers: [throttling@n1]}]
  remedy: raise or remove the CPU limit
- name: java-token-rotation-and-distant-service
  runtime: Java
  event: The token's monitor is contended while the called service fails over to another region.
  causes:
    - {answers: [locks@n1], functions: [currentToken, rotateToken]}
    - {answers: [network@n1, network@n2]}
  remedy: hold the lock for less time; repair the link or move the service closer

- name: node-quadratic-feed
  runtime: Node.js
  event: Feeds grow, and a quadratic search for duplicates blocks the event loop.
  causes: [{answers: [cpu@n1], functions: [removeDuplicates]}]
  remedy: do less work in the function, or move it off the event loop
- name: node-flag-document
  runtime: Node.js
  event: The document of feature flags grows, and each request parses it again.
  causes: [{answers: [serialization@n1], functions: [loadFlags]}]
  remedy: parse less or less often, or use a cheaper format
- name: node-slow-provider
  runtime: Node.js
  event: The payment provider that each request calls takes much longer to reply.
  causes: [{answers: [downstream@n1, downstream@n2, blocked@n2]}]
  remedy: repair the called service, or time out and degrade
- name: node-lossy-link
  runtime: Node.js
  event: A faulty switch drops packets between the application and the service that it calls.
  causes: [{answers: [network@n1, network@n2]}]
  remedy: repair or bypass the link
- name: node-flag-document-and-slow-volume
  runtime: Node.js
  event: The document of feature flags grows while the volume of the order journal gets slow.
  causes:
    - {answers: [serialization@n1], functions: [loadFlags]}
    - {answers: [disk@n1]}
  remedy: parse less or less often; repair or replace the disk

- name: python-cycle-collector
  runtime: Python
  event: A memory watchdog runs the cycle collector over a large cache several times a second.
  causes: [{answers: [gc@n1]}]
  remedy: collect less often, or keep fewer objects
- name: python-noisy-neighbour
  runtime: Python
  event: A batch job with a higher weight takes the CPUs on which the application runs.
  causes: [{answers: [cpu@n1]}]
  remedy: move the competing job, or raise the application's CPU share
- name: python-bandwidth-cap
  runtime: Python
  event: The instance of the called service runs out of network credits, and its replies are shaped.
  causes: [{answers: [network@n1, network@n2]}]
  remedy: raise the link's bandwidth, or send less

- name: postgresql-batch-locks-rows
  runtime: PostgreSQL
  event: A batch job updates the rows that every transaction needs, and stays idle before it commits.
  causes: [{answers: [locks@n1]}]
  remedy: shorten the transaction that holds the locks
- name: postgresql-cpu-limit
  runtime: PostgreSQL
  event: The database's container gets a CPU limit close to what its reporting queries need.
  causes: [{answers: [throttling@n1]}]
  remedy: raise or remove the CPU limit
- name: postgresql-slow-wal-and-distant-clients
  runtime: PostgreSQL
  event: After a move to another zone, the volume of the WAL is slower and the clients are farther away.
  causes:
    - {answers: [disk@n1]}
    - {answers: [network@n1, network@client]}
  remedy: repair or replace the disk; repair the link or move the clients closer
