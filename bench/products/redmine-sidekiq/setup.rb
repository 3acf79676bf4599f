# Gives the administrator a fixed API key, and creates a project whose member gets mail about every issue.
Redmine::DefaultData::Loader.load("en")
Setting.rest_api_enabled = "1"
admin = User.find_by!(login: "admin")
admin.update!(must_change_passwd: false)
Token.create!(user: admin, action: "api").update_column(:value, "testonly")

bob = User.create!(login: "bob", firstname: "Bob", lastname: "Lee", mail: "bob@example.test",
                   mail_notification: "all")
project = Project.create!(name: "Shop", identifier: "shop")
Member.create!(project: project, user: bob, roles: [Role.find_by!(name: "Developer")])
