# Creates a page in a category, and edits the main page. The token of anonymous users is always +\.
set -e
edit() {
  curl -fsS "$URL/api.php?action=edit&format=json" -d "title=$1" -d "text=$2" --data-urlencode 'token=+\' |
    jq -e '.edit.result == "Success"'
}

edit Bread 'Flour and water. [[Category:Food]]'
edit Main_Page 'Read about [[Bread]].'
