# Creates a queue, and resolves the ticket that the setup created.
set -e
api() { curl -fsS -u root:password -X "$1" "$URL/REST/2.0/$2" --json "$3"; }

api POST queue '{"Name": "Support"}'
api PUT ticket/1 '{"Status": "resolved"}'
