update counters set hits = hits + 1 where id = :client_id;
