# What more than one kind of test uses.
lock_model = files('lib/lock_model.c')
history_model = files('lib/history_model.c')
journal_model = files('lib/journal_model.c')

subdir('unit')
subdir('sim')
subdir('fuzz')
subdir('mount')
subdir('histories')
