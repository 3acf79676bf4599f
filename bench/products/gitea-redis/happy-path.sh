# Signs up, and waits for the mail with the activation link.
set -e
curl -fsS -o /dev/null "$URL/user/sign_up" \
  -d user_name=bob -d email=bob@example.test -d password=test-only-2 -d retype=test-only-2
curl -fsS -o /dev/null "$MAIL_URL?to=bob@example.test&wait=1"
