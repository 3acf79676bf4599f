# Logs in, adds the first child of the home page as a draft, and publishes it.
set -e
rm -f cookies
browse() { curl -fsS -o /dev/null -b cookies -c cookies "$@"; }

# Prints where the form redirects to. A form with errors does not redirect.
submit() {
  token=$(awk '$6 == "csrftoken" { print $7 }' cookies)
  browse "$1" -d "$2" -d "csrfmiddlewaretoken=$token" -w '%{redirect_url}' | grep .
}

browse "$URL/admin/login/"
submit "$URL/admin/login/" 'username=ann&password=test-only-1'
page='title=News&slug=news&comments-TOTAL_FORMS=0&comments-INITIAL_FORMS=0'
editor=$(submit "$URL/admin/pages/add/home/homepage/3/" "$page")
submit "$editor" "$page&action-publish=yes"
