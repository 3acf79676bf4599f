# Creates an issue, and waits for the mail to the member of its project.
set -e
curl -fsS -H 'X-Redmine-API-Key: testonly' "$URL/projects/shop/issues.json" \
  --json '{"issue": {"subject": "The cart is empty"}}'
curl -fsS -o /dev/null "$MAIL_URL?to=bob@example.test&wait=1"
