select sum(hits), max(id) from counters;
