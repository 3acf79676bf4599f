# Wagtail's starter site on Django's development server.
recipes: [postgres]
services:
  app:
    application: true
    init:
      - env/bin/django-admin migrate
      - env/bin/django-admin createsuperuser --noinput --username ann --email ann@example.test
    command: env/bin/django-admin runserver --noreload 127.0.0.1:{port}
    env:
      PYTHONPATH: website:.
      DJANGO_SETTINGS_MODULE: settings
      DJANGO_SUPERUSER_PASSWORD: test-only-1
requests:
  command: sh happy-path.sh
