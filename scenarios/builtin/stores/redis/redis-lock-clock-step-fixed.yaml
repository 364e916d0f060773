# A slewed clock keeps Redis locks exclusive
#
# This is redis-lock-clock-step with an NTP daemon that never steps the clock (ntpd -x). The
# clock runs 0.05% fast instead, which is within the 1% that a lock's holder allows for.
extends: redis-lock-clock-step
name: redis-lock-clock-step-fixed
timeline:
  faults:
    - {at: 0s, for: 3s, clock.skew: {on: n1, rate: 0.05%}}
