# start.sh SERVER: the program of a node. It becomes the server and leaves a sentinel beside it,
# which ends with the node. A node of a Redis Cluster has nodes.conf and no sentinel.
#
# Both keep in their configuration files who leads, and since when. So these are the node's
# data, made once; the scenario's settings are read after them at each start.
for name in server sentinel nodes; do
	file=/data/$name.conf
	if [ -e "/run/first/$name.conf" ] && ! [ -s "$file" ]; then
		cp "/run/first/$name.conf" "$file.new" && sync "$file.new" && mv "$file.new" "$file" || exit
	fi
done
# The server copies its users into its file, and refuses to start if one is declared twice.
file=/data/server.conf
if grep -qi '^ *user ' /run/settings.conf && grep -q '^user ' "$file"; then
	grep -v '^user ' "$file" >"$file.new" && sync "$file.new" && mv "$file.new" "$file" || exit
fi
if [ -e /run/first/sentinel.conf ]; then
	"$1" /data/sentinel.conf --sentinel >>/notes/sentinel.log 2>&1 </dev/null &
fi
exec "$1" /data/server.conf - </run/settings.conf
