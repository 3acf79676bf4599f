# Loads the default trackers and roles, and gives the administrator an API key.
Redmine::DefaultData::Loader.load("en")
Setting.rest_api_enabled = "1"
admin = User.find_by!(login: "admin")
admin.update!(must_change_passwd: false)
File.write(File.join(ENV.fetch("DSYS_DIR"), "key"), admin.api_key)
